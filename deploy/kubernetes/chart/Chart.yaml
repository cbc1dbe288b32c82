apiVersion: v2
name: kvorum
description: A Kvorum cluster with TLS and a login
version: 2.0.0
appVersion: 2.0.0
kubeVersion: ">=1.27.0-0"

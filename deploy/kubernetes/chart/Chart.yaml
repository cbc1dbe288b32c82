apiVersion: v2
name: kvorum
description: A Kvorum cluster with TLS and a login
version: 1.4.0
appVersion: 1.4.0
kubeVersion: ">=1.27.0-0"

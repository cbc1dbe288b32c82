apiVersion: v2
name: kvorum
description: A Kvorum cluster with TLS and a login
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.27.0-0"

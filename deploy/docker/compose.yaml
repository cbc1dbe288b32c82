# Three nodes on one machine, with TLS and a login. Make the certificates and the password first: docs/operating/deploying.md.
name: kvorum

x-node: &node
  image: kvorum
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 60s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits: { nofile: 65536 }
  secrets: [admin.password]

x-environment: &environment
  KVORUM_INITIAL: n1=n1:7412,n2=n2:7412,n3=n3:7412
  KVORUM_TLS_CERT: /etc/kvorum/node.crt
  KVORUM_TLS_KEY: /etc/kvorum/node.key
  KVORUM_TLS_CA: /etc/kvorum/ca.crt
  KVORUM_ADMIN_PASSWORD_FILE: /run/secrets/admin.password
  # For `docker compose exec n1 kvorum …`.
  KVORUM_URL: https://localhost:7411
  KVORUM_CA: /etc/kvorum/ca.crt
  KVORUM_USER: admin
  KVORUM_PASSWORD_FILE: /run/secrets/admin.password

services:
  n1:
    <<: *node
    environment: { <<: *environment, KVORUM_NAME: n1, KVORUM_ADVERTISE_HOST: n1 }
    ports: ["127.0.0.1:7410:7410", "127.0.0.1:7411:7411"]
    volumes: ["n1:/var/lib/kvorum", "./kvorum-certs/n1:/etc/kvorum:ro"]
  n2:
    <<: *node
    environment: { <<: *environment, KVORUM_NAME: n2, KVORUM_ADVERTISE_HOST: n2 }
    ports: ["127.0.0.1:7420:7410", "127.0.0.1:7421:7411"]
    volumes: ["n2:/var/lib/kvorum", "./kvorum-certs/n2:/etc/kvorum:ro"]
  n3:
    <<: *node
    environment: { <<: *environment, KVORUM_NAME: n3, KVORUM_ADVERTISE_HOST: n3 }
    ports: ["127.0.0.1:7430:7410", "127.0.0.1:7431:7411"]
    volumes: ["n3:/var/lib/kvorum", "./kvorum-certs/n3:/etc/kvorum:ro"]

volumes: { n1: {}, n2: {}, n3: {} }

secrets:
  admin.password: { file: ./admin.password }

# Three members with TLS on one machine. docs/guide/install.md describes their use.
#
#   docker compose --profile setup run --rm setup      once: creates certificates and identities
#   docker compose up --detach
#   docker compose run --rm tenure claim db/primary --holder me
#
# `up` never runs the setup. Otherwise, after the loss of its volumes, the cluster would bootstrap
# again and grant leases that are still held.
#
# The volume member-1 has the CA keys and the operator's credentials. Copy them with
# `docker compose cp tenure-1:/var/lib/tenure/tenure/ca .`, and the same for `operator`. Keep them
# safe: you need them to replace a member. A client on the host needs ca/client.crt and
# operator/admin.token.
#
# A member that has lost its volume exits, and the setup refuses to run while member-1 exists.
# Replace that voter (docs/guide/operating.md). If all volumes are lost, restore a backup
# (docs/reference/backup.md).
#
# `docker compose --profile setup down` stops the cluster. With --volumes, it also deletes the leases
# and all keys.

x-container: &container
  image: ${TENURE_IMAGE:-tenure:0.1.5}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-member: &member
  <<: *container
  restart: unless-stopped
  stop_grace_period: 30s

x-setup: &setup
  <<: *container
  profiles: [setup]
  network_mode: none

services:
  tenure-1:
    <<: *member
    volumes: ["member-1:/var/lib/tenure"]
    ports: ["127.0.0.1:7400:7400"]
  tenure-2:
    <<: *member
    volumes: ["member-2:/var/lib/tenure"]
    ports: ["127.0.0.1:7410:7400"]
  tenure-3:
    <<: *member
    volumes: ["member-3:/var/lib/tenure"]
    ports: ["127.0.0.1:7420:7400"]

  # The command-line client, with the operator's token.
  tenure:
    <<: *container
    profiles: [client]
    command: [status]
    volumes: ["member-1:/var/lib/tenure:ro"]
    environment:
      TENURE_ENDPOINTS: https://tenure-1:7400,https://tenure-2:7400,https://tenure-3:7400
      TENURE_CA: tenure/ca/client.crt
      TENURE_TOKEN_FILE: tenure/operator/admin.token

  # Each step needs the success of the previous one, and refuses a volume that has a member. A
  # second setup therefore cannot give a lost member its old identity with an empty log.
  setup-1:
    <<: *setup
    command: init tenure --host localhost,127.0.0.1,tenure-1 --voters 1=tenure-1:7401,2=tenure-2:7401,3=tenure-3:7401
    volumes: ["member-1:/var/lib/tenure"]
  setup-2:
    <<: *setup
    command: init tenure --host localhost,127.0.0.1,tenure-2 --node 2 --from /first/tenure
    volumes: ["member-2:/var/lib/tenure", "member-1:/first:ro"]
    depends_on:
      setup-1: {condition: service_completed_successfully}
  setup:
    <<: *setup
    command: init tenure --host localhost,127.0.0.1,tenure-3 --node 3 --from /first/tenure
    volumes: ["member-3:/var/lib/tenure", "member-1:/first:ro"]
    depends_on:
      setup-2: {condition: service_completed_successfully}

volumes:
  member-1:
  member-2:
  member-3:

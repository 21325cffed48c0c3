# SPDX-License-Identifier: Apache-2.0
# A cluster on one machine: three voters, and as many followers as you ask for.
#
#   docker compose up --detach --scale follower=4
#   docker compose exec ns1 node /azimuth/bin/azimuth.mjs fleet
#
# Each server writes its configuration at its first start, and keeps it on its volume. The scripts wait
# for each other, and not `depends_on`: after a restart, an invitation needs two running voters.

x-container: &container
  image: azimuth:local
  # Commands find azimuth.yaml there without an option.
  working_dir: /var/lib/azimuth
  entrypoint: [sh, -ec]
  # Passes signals on to a script that still waits.
  init: true
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  # Linux does not start Node's binary of the image where this right is denied.
  cap_add: [NET_BIND_SERVICE]
  security_opt: ["no-new-privileges:true"]

x-server: &server
  <<: *container
  restart: unless-stopped
  sysctls:
    # Lets the unprivileged user bind port 53: with no-new-privileges the right is not taken up.
    net.ipv4.ip_unprivileged_port_start: 53
  healthcheck:
    test: [CMD, node, /azimuth/bin/azimuth.mjs, status]
  stop_grace_period: 15s

x-joiner: &joiner
  <<: *server
  depends_on: [ns1]
  command:
    - |
      until [ -e azimuth.yaml ]; do
        sleep 2
        [ -s /home/node/token ] || continue
        node /azimuth/bin/azimuth.mjs join ns1 - --start no < /home/node/token || continue
      done
      exec node /azimuth/bin/azimuth.mjs serve

# Runs once with each `up`, by the control socket on the volume of ns1.
x-invite: &invite
  <<: *container
  depends_on: [ns1]
  network_mode: none
  healthcheck: { disable: true }
  command:
    - |
      umask 077
      until node /azimuth/bin/azimuth.mjs invite "$$ROLE" --many --quiet --expires 10m > /home/node/token; do
        sleep 2
      done

services:
  ns1:
    <<: *server
    build:
      context: ../..
    hostname: ns1
    command:
      - |
        [ -e azimuth.yaml ] || node /azimuth/bin/azimuth.mjs init --cluster --api "*:8443" --start no
        exec node /azimuth/bin/azimuth.mjs serve
    # Beside a local resolver, such as systemd-resolved, set AZIMUTH_PUBLISH=192.0.2.53:53.
    ports: ["${AZIMUTH_PUBLISH:-53}:53/udp", "${AZIMUTH_PUBLISH:-53}:53/tcp", "127.0.0.1:8443:8443"]
    volumes: ["ns1:/var/lib/azimuth"]
    networks: { default: { ipv4_address: 172.30.53.11 } }

  ns2:
    <<: *joiner
    hostname: ns2
    ports: ["5302:53/udp", "5302:53/tcp"]
    volumes: ["ns2:/var/lib/azimuth", "voter-token:/home/node:ro"]
    networks: { default: { ipv4_address: 172.30.53.12 } }

  ns3:
    <<: *joiner
    hostname: ns3
    ports: ["5303:53/udp", "5303:53/tcp"]
    volumes: ["ns3:/var/lib/azimuth", "voter-token:/home/node:ro"]
    networks: { default: { ipv4_address: 172.30.53.13 } }

  # Each has a volume of its own, the id of its container as its name, and ports that Docker chooses.
  follower:
    <<: *joiner
    ports: ["53/udp", "53/tcp"]
    volumes: ["/var/lib/azimuth", "follower-token:/home/node:ro"]

  invite-voter:
    <<: *invite
    environment: { ROLE: voter }
    volumes: ["ns1:/var/lib/azimuth", "voter-token:/home/node"]

  invite-follower:
    <<: *invite
    environment: { ROLE: follower }
    volumes: ["ns1:/var/lib/azimuth", "follower-token:/home/node"]

volumes:
  ns1:
  ns2:
  ns3:
  # One for each role, so that no follower can read the token of the voters. They are mounted at
  # /home/node, because a new volume gets the owner of that folder in the image.
  voter-token:
  follower-token:

# The cluster remembers the addresses of its voters, so these must not change.
networks:
  default:
    ipam:
      config: [{ subnet: 172.30.53.0/24, ip_range: 172.30.53.128/25 }]

# SPDX-License-Identifier: Apache-2.0
# One server. The configuration and the zones are read from ./etc, which must hold azimuth.yaml with
#   node: { listen: ["*:53"], state: /var/lib/azimuth }
# The API stays on the container's loopback; a Prometheus that shall read /metrics joins the
# container's network with `network_mode: "service:azimuth"`.
services:
  azimuth:
    build:
      context: ..
    image: azimuth:local
    restart: unless-stopped
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    # Linux does not start Node's binary of the image where this right is denied.
    cap_add: [NET_BIND_SERVICE]
    security_opt: ["no-new-privileges:true"]
    sysctls:
      # Lets the unprivileged user bind port 53: with no-new-privileges the right is not taken up.
      net.ipv4.ip_unprivileged_port_start: 53
    # Beside a local resolver, such as systemd-resolved, set AZIMUTH_PUBLISH=192.0.2.53:53.
    ports:
      - "${AZIMUTH_PUBLISH:-53}:53/udp"
      - "${AZIMUTH_PUBLISH:-53}:53/tcp"
    volumes:
      - ./etc:/etc/azimuth:ro
      - state:/var/lib/azimuth
    stop_grace_period: 15s

volumes:
  state:

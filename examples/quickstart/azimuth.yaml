# Three POPs, one steered name. `npm start` serves this and starts the three endpoints beside it.
node:
  name: quickstart
  listen: ["127.0.0.1:5300", "[::1]:5300"]
  workers: 2
  state: ./state
  api: 127.0.0.1:8053
  # Without this line the log has every change of state.
  log: { level: warn }

pops:
  fra: { latitude: 50.11, longitude: 8.68, country: DE }
  iad: { latitude: 38.95, longitude: -77.45, country: US }
  sin: { latitude: 1.35, longitude: 103.99, country: SG }

probes:
  web: { kind: http, port: 8081, path: /healthz }

pools:
  web:
    probes: [web]
    # Probes go to small HTTP servers on loopback; the answers carry documentation addresses.
    endpoints:
      fra1: { pop: fra, v4: 192.0.2.1, v6: "2001:db8:1::1", probeAddress: 127.0.0.1, probePort: 8081 }
      iad1: { pop: iad, v4: 198.51.100.1, v6: "2001:db8:2::1", probeAddress: 127.0.0.1, probePort: 8082 }
      sin1: { pop: sin, v4: 203.0.113.1, v6: "2001:db8:3::1", probeAddress: 127.0.0.1, probePort: 8083 }

maps:
  world:
    database: builtin
    default: EU

policies:
  nearest:
    map: world
    pool: web
    order: nearest
    ttlSecs: 300
    ttlDegradedSecs: 60

zones:
  example.org:
    file: zones/example.org.zone
    steer:
      www: nearest

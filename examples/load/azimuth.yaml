# Four POPs with three machines each, which report their load. `npm run example:load` runs it on this machine alone.
node:
  name: load
  listen: ["127.0.0.1:5320"]
  workers: 1
  state: ./state
  api: 127.0.0.1:8320
  log: { level: warn }

pops:
  fra: { latitude: 50.11, longitude: 8.68, country: DE }
  lhr: { latitude: 51.47, longitude: -0.45, country: GB }
  waw: { latitude: 52.17, longitude: 20.97, country: PL }
  iad: { latitude: 38.95, longitude: -77.45, country: US }

loads:
  # Each machine answers `GET /load` with {"requests": 812}.
  web: { format: json, port: 8321, load: requests, intervalMs: 1000 }

pools:
  www:
    load: web
    endpoints:
      fra1: { pop: fra, v4: 192.0.2.11, capacity: 1000, probeAddress: 127.0.2.11 }
      fra2: { pop: fra, v4: 192.0.2.12, capacity: 1000, probeAddress: 127.0.2.12 }
      fra3: { pop: fra, v4: 192.0.2.13, capacity: 1000, probeAddress: 127.0.2.13 }
      lhr1: { pop: lhr, v4: 192.0.2.21, capacity: 1000, probeAddress: 127.0.2.21 }
      lhr2: { pop: lhr, v4: 192.0.2.22, capacity: 1000, probeAddress: 127.0.2.22 }
      lhr3: { pop: lhr, v4: 192.0.2.23, capacity: 1000, probeAddress: 127.0.2.23 }
      waw1: { pop: waw, v4: 192.0.2.31, capacity: 1000, probeAddress: 127.0.2.31 }
      waw2: { pop: waw, v4: 192.0.2.32, capacity: 1000, probeAddress: 127.0.2.32 }
      waw3: { pop: waw, v4: 192.0.2.33, capacity: 1000, probeAddress: 127.0.2.33 }
      iad1: { pop: iad, v4: 198.51.100.11, capacity: 1000, probeAddress: 127.0.2.41 }
      iad2: { pop: iad, v4: 198.51.100.12, capacity: 1000, probeAddress: 127.0.2.42 }
      iad3: { pop: iad, v4: 198.51.100.13, capacity: 1000, probeAddress: 127.0.2.43 }

maps:
  world: { database: builtin, default: EU }

policies:
  # A short TTL, so that one need not wait to see clients move.
  www: { pool: www, ttlSecs: 5 }

zones:
  example.org:
    file: zones/example.org.zone
    steer: { www: www }

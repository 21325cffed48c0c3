# Own POPs beside two rented CDNs. `npm run example:multi-cdn` runs it on this machine alone.
node:
  name: multi-cdn
  listen: ["127.0.0.1:5350"]
  workers: 1
  state: ./state
  api: 127.0.0.1:8350
  resolvers: ["127.0.0.1:5351"]
  log: { level: warn }

# Without this line, loopback addresses from a source or a resolver are neither probed nor served.
allowAddresses: [127.0.3.0/24]

pops:
  fra: { latitude: 50.11, longitude: 8.68, country: DE }
  iad: { latitude: 38.95, longitude: -77.45, country: US }
  # The CDNs choose their own places, so both count as one POP.
  cdn: { latitude: 52.31, longitude: 4.76, country: NL }

probes:
  # Own machines are asked for this host, and each CDN for the name of its endpoint.
  web: { kind: http, port: 8352, host: www.example.org, intervalMs: 2000, timeoutMs: 600 }

loads:
  web: { format: json, port: 8352, load: requests, intervalMs: 1000 }

sources:
  # A list in the format of Prometheus. The label `pop` gives the POP of a machine.
  inventory:
    url: { address: "http://127.0.3.1:8352/targets", intervalSecs: 1 }
    capacity: 4000

pools:
  own: { discover: [inventory], probes: [web], load: web }
  rented:
    probes: [web]
    endpoints:
      red: { pop: cdn, host: example.red.test }
      blue: { pop: cdn, host: example.blue.test }

maps:
  world: { database: builtin, default: EU }

policies:
  www:
    shares: { own: 90%, rented: 10% }
    overflow: rented
    # Short times, so that one need not wait to see clients move.
    ttlSecs: 5
    slowStartSecs: 5

zones:
  example.org:
    file: zones/example.org.zone
    steer: { www: www }

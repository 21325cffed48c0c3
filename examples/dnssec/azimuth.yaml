# A signed zone with a steered name. The same server has its parent, so you can be the registrar.
node:
  listen: ["127.0.0.1:5300"]
  workers: 1
  api: off

pops:
  fra: { latitude: 50.11, longitude: 8.68, country: DE }
  iad: { latitude: 38.95, longitude: -77.45, country: US }
pools:
  web:
    endpoints:
      fra1: { pop: fra, v4: 192.0.2.1, v6: "2001:db8:1::1" }
      iad1: { pop: iad, v4: 198.51.100.1, v6: "2001:db8:2::1" }
maps:
  world: { database: builtin, default: EU }
policies:
  nearest: { pool: web, ttlSecs: 5, ttlDegradedSecs: 5 }

signing:
  # A real zone needs only `dnssec: on`. These times let you watch the steps.
  quick: { dnskeyTtlSecs: 5, marginSecs: 1, parentCheckSecs: 2 }

zones:
  test: { file: zones/test.zone }
  shop.test: { file: zones/shop.test.zone, dnssec: quick, steer: { www: nearest } }

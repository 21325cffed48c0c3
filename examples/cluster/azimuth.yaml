# What the three servers share: everything but section `node`, which start.ts writes for each of them.
pops:
  fra: { latitude: 50.11, longitude: 8.68 }

pools:
  cdn:
    endpoints:
      fra1: { pop: fra, v4: 192.0.2.11 }

maps:
  world: { default: EU }

policies:
  cdn: { pool: cdn, ttlSecs: 60 }

zones:
  example.org:
    file: zones/example.org.zone
    steer: { cdn: cdn }

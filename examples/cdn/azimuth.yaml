# A small CDN: eight POPs with three machines each, two services, one backup. `npm run example:cdn` runs it on
# this machine alone. To make it yours: other coordinates and addresses, ports 80 or 443, no `probeAddress`.
node:
  name: cdn
  listen: ["127.0.0.1:5310", "[::1]:5310"]
  workers: 2
  state: ./state
  api: 127.0.0.1:8310
  log: { level: warn }

pops:
  fra: { latitude: 50.11, longitude: 8.68, country: DE }
  lhr: { latitude: 51.47, longitude: -0.45, country: GB }
  waw: { latitude: 52.17, longitude: 20.97, country: PL }
  iad: { latitude: 38.95, longitude: -77.45, country: US }
  gru: { latitude: -23.43, longitude: -46.47, country: BR }
  sin: { latitude: 1.35, longitude: 103.99, country: SG }
  nrt: { latitude: 35.77, longitude: 140.39, country: JP }
  syd: { latitude: -33.94, longitude: 151.18, country: AU }
  # A cloud region that holds a static copy. It takes no clients while anything else lives.
  cloud: { latitude: 53.35, longitude: -6.26, country: IE }

probes:
  www: { kind: http, port: 8080, path: /healthz, host: www.example.org }
  video: { kind: http, port: 8090, path: /healthz, host: video.example.org }

pools:
  www:
    probes: [www]
    # Probes go to `probeAddress`: here each machine has an address of its own on loopback.
    endpoints: &machines
      fra1: { pop: fra, v4: 192.0.2.11, v6: "2001:db8:1::1", probeAddress: 127.0.1.11 }
      fra2: { pop: fra, v4: 192.0.2.12, v6: "2001:db8:1::2", probeAddress: 127.0.1.12 }
      fra3: { pop: fra, v4: 192.0.2.13, v6: "2001:db8:1::3", probeAddress: 127.0.1.13 }
      lhr1: { pop: lhr, v4: 192.0.2.21, v6: "2001:db8:2::1", probeAddress: 127.0.1.21 }
      lhr2: { pop: lhr, v4: 192.0.2.22, v6: "2001:db8:2::2", probeAddress: 127.0.1.22 }
      lhr3: { pop: lhr, v4: 192.0.2.23, v6: "2001:db8:2::3", probeAddress: 127.0.1.23 }
      waw1: { pop: waw, v4: 192.0.2.31, v6: "2001:db8:3::1", probeAddress: 127.0.1.31 }
      waw2: { pop: waw, v4: 192.0.2.32, v6: "2001:db8:3::2", probeAddress: 127.0.1.32 }
      waw3: { pop: waw, v4: 192.0.2.33, v6: "2001:db8:3::3", probeAddress: 127.0.1.33 }
      iad1: { pop: iad, v4: 198.51.100.11, v6: "2001:db8:4::1", probeAddress: 127.0.1.41 }
      iad2: { pop: iad, v4: 198.51.100.12, v6: "2001:db8:4::2", probeAddress: 127.0.1.42 }
      iad3: { pop: iad, v4: 198.51.100.13, v6: "2001:db8:4::3", probeAddress: 127.0.1.43 }
      gru1: { pop: gru, v4: 198.51.100.21, v6: "2001:db8:5::1", probeAddress: 127.0.1.51 }
      gru2: { pop: gru, v4: 198.51.100.22, v6: "2001:db8:5::2", probeAddress: 127.0.1.52 }
      gru3: { pop: gru, v4: 198.51.100.23, v6: "2001:db8:5::3", probeAddress: 127.0.1.53 }
      sin1: { pop: sin, v4: 203.0.113.11, v6: "2001:db8:6::1", probeAddress: 127.0.1.61 }
      sin2: { pop: sin, v4: 203.0.113.12, v6: "2001:db8:6::2", probeAddress: 127.0.1.62 }
      sin3: { pop: sin, v4: 203.0.113.13, v6: "2001:db8:6::3", probeAddress: 127.0.1.63 }
      nrt1: { pop: nrt, v4: 203.0.113.21, v6: "2001:db8:7::1", probeAddress: 127.0.1.71 }
      nrt2: { pop: nrt, v4: 203.0.113.22, v6: "2001:db8:7::2", probeAddress: 127.0.1.72 }
      nrt3: { pop: nrt, v4: 203.0.113.23, v6: "2001:db8:7::3", probeAddress: 127.0.1.73 }
      syd1: { pop: syd, v4: 203.0.113.31, v6: "2001:db8:8::1", probeAddress: 127.0.1.81 }
      syd2: { pop: syd, v4: 203.0.113.32, v6: "2001:db8:8::2", probeAddress: 127.0.1.82 }
      syd3: { pop: syd, v4: 203.0.113.33, v6: "2001:db8:8::3", probeAddress: 127.0.1.83 }
  # The same machines; but each service has its own probe, so it can fail alone.
  video:
    probes: [video]
    endpoints: *machines
  # Without probes it counts as up.
  backup:
    endpoints:
      copy: { pop: cloud, v4: 203.0.113.250, v6: "2001:db8:ff::1" }

maps:
  world:
    database: builtin
    # Clients whose country is not known.
    default: EU
    networks:
      # Our own staff, in whatever country, comes out of the VPN in Warsaw.
      staff: { prefixes: [10.20.0.0/16, "2001:db8:2000::/48"], location: waw }

policies:
  # Pools are in failover order. Inside a pool the nearest POP that lives answers.
  www:
    pools: [www, backup]
    ttlSecs: 300
    ttlDegradedSecs: 60
  # Players try the second address by themselves, so they get two.
  video:
    pools: [video, backup]
    answers: 2
    ttlSecs: 60
    ttlDegradedSecs: 30

zones:
  example.org:
    file: zones/example.org.zone
    steer:
      www: www
      video: video

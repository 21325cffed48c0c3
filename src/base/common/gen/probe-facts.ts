// Generated from src/steering/plugins/probe-*/row.ts by `npm run gen`. Do not edit.
export const probeFacts = {
  http: {"label":"HTTP request","requests":"http","twin":"https","port":80,"keys":["port","host","forceHost","headers","headerFiles","tokenFile","trustedHosts","requestsPerConnection","method","path","statuses","expect","json"],"ownKeys":["json"]},
  https: {"label":"HTTPS request","requests":"http","usesTls":true,"twin":"http","port":443,"keys":["port","host","forceHost","sni","verify","ca","headers","headerFiles","tokenFile","trustedHosts","requestsPerConnection","method","path","statuses","expect","json"],"ownKeys":["json"]},
  tcp: {"label":"TCP connection","port":80,"keys":["port","send","sendHex","expect","expectHex"]},
  grpc: {"label":"gRPC health check","requests":"grpc","twin":"grpcs","port":80,"keys":["port","host","forceHost","headers","headerFiles","tokenFile","trustedHosts","requestsPerConnection","service"]},
  grpcs: {"label":"gRPC health check over TLS","requests":"grpc","usesTls":true,"twin":"grpc","port":443,"keys":["port","host","forceHost","sni","verify","ca","headers","headerFiles","tokenFile","trustedHosts","requestsPerConnection","service"]},
  tls: {"label":"TLS handshake","usesTls":true,"port":443,"keys":["port","host","forceHost","sni","verify","ca","send","sendHex","expect","expectHex"]},
  udp: {"label":"UDP datagram","needs":[["port"],["send","sendHex"]],"port":80,"keys":["port","send","sendHex","expect","expectHex"]},
  dns: {"port":53,"needs":[["query"]],"keys":["port","query"],"ownKeys":["query"]},
  icmp: {"label":"ping","port":0,"keys":[]},
} as const;

export const kindsByPlugin = {
  dns: ["dns"],
  grpc: ["grpc","grpcs"],
  http: ["http","https"],
  icmp: ["icmp"],
  tcp: ["tcp","tls"],
  udp: ["udp"],
} as const;

// Generated from src/steering/plugins/probe-*/row.ts by `npm run gen`. Do not edit.
import type { SentKind } from "../../../base/common/probe-kinds.ts";
import type { ProbePlugin } from "../probe.ts";
import { probeDns } from "../probe-dns/index.ts";
import { probeGrpc } from "../probe-grpc/index.ts";
import { probeHttp } from "../probe-http/index.ts";
import { probeIcmp } from "../probe-icmp/index.ts";
import { probeTcp } from "../probe-tcp/index.ts";
import { probeUdp } from "../probe-udp/index.ts";

export const probePlugins: readonly ProbePlugin[] = [
  probeDns,
  probeGrpc,
  probeHttp,
  probeIcmp,
  probeTcp,
  probeUdp,
];

export const probePluginOf: Readonly<Record<SentKind, ProbePlugin>> = {
  http: probeHttp,
  https: probeHttp,
  tcp: probeTcp,
  grpc: probeGrpc,
  grpcs: probeGrpc,
  tls: probeTcp,
  udp: probeUdp,
  dns: probeDns,
  icmp: probeIcmp,
};

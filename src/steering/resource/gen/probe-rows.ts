// Generated from src/steering/plugins/probe-*/row.ts by `npm run gen`. Do not edit.
import { row as dnsRow } from "../../plugins/probe-dns/row.ts";
import { row as grpcRow } from "../../plugins/probe-grpc/row.ts";
import { row as httpRow } from "../../plugins/probe-http/row.ts";
import { row as icmpRow } from "../../plugins/probe-icmp/row.ts";
import { row as tcpRow } from "../../plugins/probe-tcp/row.ts";
import { row as udpRow } from "../../plugins/probe-udp/row.ts";
import type { ProbeRow } from "../probe-row.ts";

export const probeRows: readonly ProbeRow[] = [
  httpRow,
  grpcRow,
  tcpRow,
  udpRow,
  dnsRow,
  icmpRow,
];

export const ownKeys = {
  query: dnsRow.keys.query,
  json: httpRow.keys.json,
};

// SPDX-License-Identifier: Apache-2.0
/** Real resolvers on loopback that know one zone: unbound and BIND. Each says in `who` which it is. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { composeQuery } from "../../../src/dns/protocol/compose.ts";
import { Rcode } from "../../../src/dns/protocol/iana.ts";
import { askUdp } from "../../../src/runtime/net/ask-udp.ts";
import { until } from "../daemon.ts";
import { findDaemon, stopDaemon } from "./peers.ts";

const DAEMONS = { unbound: "unbound", bind: "named" } as const;
export type ResolverKind = keyof typeof DAEMONS;

/** Why the resolvers cannot be started here; false if they can. */
export const noResolvers = Object.values(DAEMONS).some((name) => findDaemon(name) === null)
  ? "needs unbound and named: scripts/install-peers.sh"
  : false;

/** `records` are lines of a zone file with absolute names and TTLs. */
export async function startResolver(
  kind: ResolverKind,
  folder: string,
  port: number,
  records: readonly string[],
): Promise<{ readonly child: ChildProcess; stop(): Promise<void> }> {
  mkdirSync(folder, { recursive: true });
  const zone = `corp.example. 60 SOA ns. h. 1 60 60 60 60\ncorp.example. 60 NS ns.\n`;
  writeFileSync(join(folder, "zone"), `${zone}${records.join("\n")}\n`);
  const config = join(folder, "config");
  writeFileSync(config, configs[kind](folder, port));
  const args = { unbound: ["-d", "-c", config], bind: ["-g", "-c", config] };
  const child = spawn(findDaemon(DAEMONS[kind])!, args[kind], { stdio: "ignore" });
  const query = composeQuery({ name: "corp.example.", type: "SOA", rd: true });
  await until(`${kind} answers`, async () => {
    if (child.exitCode !== null) throw new Error(`${kind} ended`);
    // BIND listens before it has loaded the zone.
    const reply = await askUdp({ host: "127.0.0.1", port }, query, 500);
    return reply !== null && (reply[3]! & 15) === Rcode.NOERROR;
  });
  return { child, stop: () => stopDaemon(child) };
}

const configs = {
  unbound: (folder: string, port: number): string => `
server:
  directory: "${folder}"
  chroot: ""
  username: ""
  pidfile: ""
  interface: 127.0.0.1
  port: ${port}
  outgoing-interface: 127.0.0.1
  use-syslog: no
  module-config: "iterator"
auth-zone:
  name: corp.example.
  zonefile: zone
remote-control:
  control-enable: no
`,
  bind: (folder: string, port: number): string => `
options {
  directory "${folder}";
  pid-file none;
  listen-on port ${port} { 127.0.0.1; };
  listen-on-v6 { none; };
  query-source address 127.0.0.1;
  query-source-v6 address ::1;
  recursion yes;
  dnssec-validation no;
};
controls {};
zone corp.example { type primary; file "zone"; };
`,
};

// SPDX-License-Identifier: Apache-2.0
/** Other people's programs in an ordinary week: Knot as a secondary, and BIND's validator. */
import { spawn } from "node:child_process";
import { mkdirSync, openSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PRODUCED_CATALOG } from "./files.ts";
import { addHost } from "./network.ts";
import { forAll, type Objection, PATIENCE_MS } from "./patience.ts";
import { isInstalled, run } from "./system.ts";
import { deciders, type World } from "./world.ts";

export const [hasKnot, hasDelv] = ["knotd", "delv"].map(isInstalled);
export const SIGNED = "pay.cdn.example";
const KNOT_HOST = 20;
export const KNOT = `192.0.2.${10 + KNOT_HOST}`;

/** It knows only the catalog. Its timers are long, so it depends on NOTIFY. */
export function startKnot(world: World): void {
  const folder = join(world.folder, "knot");
  mkdirSync(folder);
  const primaries = deciders(world).map(({ host }) => host.v4);
  const config = `server:
  rundir: ${folder}
  listen: ${KNOT}@53
  udp-workers: 1
  tcp-workers: 1
  background-workers: 1
log:
  - target: stderr
    any: info
database:
  storage: ${folder}
remote:
${primaries.map((address) => `  - id: ${address}\n    address: ${address}`).join("\n")}
acl:
  - id: cluster
    address: 192.0.2.0/24
    action: notify
template:
  - id: member
    storage: ${folder}
    zonefile-sync: -1
    journal-content: none
    master: [${primaries.join(", ")}]
    acl: cluster
zone:
  - domain: ${PRODUCED_CATALOG}
    template: member
    catalog-role: interpret
    catalog-template: member
`;
  writeFileSync(join(folder, "knot.conf"), config);
  const [program, ...args] = addHost(folder, KNOT_HOST).enter;
  const log = openSync(join(folder, "log"), "a");
  spawn(program, [...args, "knotd", "-c", join(folder, "knot.conf")], {
    stdio: ["ignore", log, log],
  });
}

/** `record` is the DS as a line of a zone file. */
export function trust(world: World, record: string): void {
  const [tag, algorithm, kind, digest] = record.split(/\s+/).slice(-4);
  const anchor = `${SIGNED}. static-ds ${tag} ${algorithm} ${kind} "${digest}";`;
  writeFileSync(join(world.folder, "anchor.conf"), `trust-anchors { ${anchor} };\n`);
}

/** An address and a denial. `delv` has no cache that could hide a fault. */
export function validates(world: World, address: string): Promise<Objection> {
  const words = ["delv", `@${address}`, "-a", join(world.folder, "anchor.conf"), `+root=${SIGNED}`];
  return forAll([`www.${SIGNED}`, `nothing.${SIGNED}`], async (name) => {
    const { text } = await run([...words, name, "A"], { timeoutMs: PATIENCE_MS });
    return text.includes("fully validated") ? null : `${address}: ${name}: ${text}`;
  });
}

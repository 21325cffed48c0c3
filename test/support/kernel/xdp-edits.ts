// SPDX-License-Identifier: Apache-2.0
/**
 * A table that changes without a pause while the program at XDP answers from it, as a process: the real
 * publisher, reader and program, but no sockets. Space that is reclaimed is written over at once, so that
 * a run that still reads it gives an answer that no version of the zone has.
 *
 *   node test/support/kernel/xdp-edits.ts <interface> <address>
 *
 * Writes `ready`, and when standard input ends the number of the last version.
 */
import { setImmediate as turn } from "node:timers/promises";
import { POLICY_TALLIES_AT } from "../../../src/base/layout/gen/counters.ts";
import { loadNative } from "../../../src/runtime/dataplane/native.ts";
import { publish, reclaimAll } from "../../../src/runtime/dataplane/publisher.ts";
import { loadXdp, XDP_OUTCOME_WORDS } from "../../../src/runtime/dataplane/xdp/program.ts";
import { startXdpReader } from "../../../src/runtime/dataplane/xdp/reader.ts";
import { currentRoot, observedBy } from "../../../src/serving/table/publish.ts";
import { restoreImage } from "../../../src/serving/table/restore-image.ts";
import { compileText, createWorld } from "../world.ts";
import { seenMemory } from "./xdp.ts";

const READER = 5;
const VERSIONS = 64;
const [interfaceName = "", host = ""] = process.argv.slice(2);

/** Both addresses of a version carry its number: a mix of two versions would be seen. */
function zoneText(n: number): string {
  const filler = Array.from({ length: 20 }, (_, i) => `h${i} A 10.0.0.${n}`);
  const head = ["$TTL 300", `@ SOA ns1 hostmaster ${n} 7200 1800 1209600 300`, "@ NS ns1"];
  return [...head, "ns1 A 192.0.2.53", `v A 10.1.0.${n}`, `v A 10.2.0.${n}`, ...filler, ""].join(
    "\n",
  );
}

const { addon } = loadNative();
const seen = seenMemory(addon!);
if (typeof seen === "string") throw new Error(seen);
const { memory, maps } = seen;
const { publisher } = createWorld({ zones: { "example.org.": zoneText(0) }, memory });
publisher.image = restoreImage(memory.table.u8, currentRoot(memory.control), { poison: true });
const program = loadXdp(addon!, maps, memory.shared, 1232);
if (typeof program === "string") throw new Error(program);
const counters = new Float64Array(POLICY_TALLIES_AT);
const reader = startXdpReader(program, memory.control, counters, READER, {
  ...{ interfaces: [interfaceName], mode: "native", listen: [{ host, port: 53 }] },
  replyTo: "sender",
  links: [],
  overload: memory.overload,
  outcomes: new Float64Array(XDP_OUTCOME_WORDS),
});
const refusal = reader.status.interfaces[0]!.refusal;
if (refusal !== null) throw new Error(refusal);

const versions = Array.from({ length: VERSIONS }, (_, n) => {
  return compileText("example.org.", zoneText(n)).built;
});
let isOpen = true;
process.stdin.on("end", () => {
  isOpen = false;
});
process.stdin.resume();
console.log("ready");
let edits = 0;
while (isOpen) {
  edits += 1;
  const published = publish(publisher, { revision: edits + 1, put: [versions[edits % VERSIONS]!] });
  if (!("epoch" in published)) throw new Error(JSON.stringify(published));
  while (observedBy(memory.control, READER) < published.epoch) await turn();
  reclaimAll(publisher);
}
await reader.close();
console.log(edits);
process.exit(0);

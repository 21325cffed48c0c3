// SPDX-License-Identifier: Apache-2.0
/**
 * What a VLAN tag costs at XDP: `node bench/xdp/vlan.ts`, as root. Linux runs the program on frames in
 * memory and times each run, so no driver dilutes the difference.
 */
import { loadNative } from "../../src/dataplane/native.ts";
import { composeQuery } from "../../src/dns/compose.ts";
import { queryFrame } from "../../test/support/frames.ts";
import { richWorld } from "../../test/support/parity-worlds.ts";
import { openXdpWorld } from "../../test/support/xdp.ts";
import { TAGS } from "../../test/support/xdp-network.ts";
import { compareRounds, intervalText } from "../compare/ratio.ts";
import { interleave, median } from "../kit.ts";

const ROUNDS = 100;
const CLIENTS = 2000;

const { program } = openXdpWorld(loadNative().addon!, richWorld);
const query = composeQuery({ name: "www.example.org.", type: "A", edns: {} });
const out = new Uint8Array(2048);

function timeAnswer(frame: Uint8Array): number {
  const { action, nanoseconds } = program.run(frame, out);
  if (action !== "answer") throw new Error("a query was not answered");
  return nanoseconds;
}

function prepareRound(tag: string): () => Promise<number> {
  const frames = Array.from({ length: CLIENTS }, (_, i) =>
    queryFrame(Uint8Array.of(1 + (i % 126), i >> 3, i, 1), query, { tag }),
  );
  return async () => median(frames.map(timeAnswer));
}

const rounds = await interleave(
  { plain: prepareRound(""), tagged: prepareRound(TAGS[1]!) },
  ROUNDS,
);
const [plain, tagged] = [rounds["plain"]!, rounds["tagged"]!];
const ratio = compareRounds({ name: "tag", unit: "ns", base: tagged, head: plain });
console.log(`untagged ${median(plain)} ns, tagged ${median(tagged)} ns: ${intervalText(ratio)}`);

// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the rows (rows.ts) in the batches of the Raft log. Each entry keeps its index and term.
 *
 * An entry of the store also keeps its fields that made it look like an invalid part of a file.
 * This program ignores them, and the previous one needs them if the upgrade fails.
 */
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { decode, encode } from "@msgpack/msgpack";
import { encodeLog, type LogContent, LogDamaged, parseLog } from "../cluster/raft/log-file.ts";
import { decodeBatch, encodeBatch } from "../cluster/store/batch.ts";
import { decodeEntry } from "../cluster/store/raft-entries.ts";
import type { Entry } from "../state/raft/types.ts";
import { convertTransaction } from "./rows.ts";
import type { Step } from "./step.ts";

type DataEntry = Extract<Entry, { kind: "data" }>;

export const raftLog: Step = {
  from: 6,
  name: "the Raft log",
  async run({ folder }) {
    const name = globSync("cluster/log/*.log", { cwd: folder }).sort().at(-1);
    if (name === undefined) return;

    const file = join(folder, name);
    let isTorn = false;
    let content: LogContent;
    try {
      content = parseLog(readFileSync(file), name, () => (isTorn = true));
    } catch (error) {
      // The cluster thread reports it, with the remedy.
      if (error instanceof LogDamaged) return;
      throw error;
    }

    const entries = await convertEntries(content.entries);
    if (content.entries.every((entry, i) => entry === entries[i])) return;
    // A log that has lost its end must still show that: one octet is an incomplete record.
    const end = new Uint8Array(isTorn ? 1 : 0);
    writeFileSync(file, Buffer.concat([encodeLog({ ...content, entries }), end]));
  },
};

/**
 * A batch without its last pieces at the end of the log is dropped. The leader may have all of
 * them, converted, and these would not fit. No server has applied it unless a majority has it whole.
 */
async function convertEntries(entries: readonly Entry[]): Promise<readonly Entry[]> {
  const converted: Entry[] = [];
  /** The entries so far of a batch whose first piece is in the log. */
  const unfinished: DataEntry[] = [];

  for (const entry of entries) {
    const { store } = decodeEntry(entry);
    const isPiece = store?.kind === "batch" && store.term === entry.term;
    // A batch that another entry interrupts is void.
    if (!isPiece || store.piece === 0) converted.push(...unfinished.splice(0));

    if (isPiece && store.piece === unfinished.length) unfinished.push(entry as DataEntry);
    else converted.push(...unfinished.splice(0), entry);

    if (isPiece && unfinished.length === store.pieces)
      converted.push(...(await convertBatch(unfinished.splice(0))));
  }
  return converted;
}

async function convertBatch(entries: readonly DataEntry[]): Promise<readonly Entry[]> {
  const commands = entries.map(({ data }) => decode(data) as { data: Uint8Array });
  const before = decodeBatch(commands.map(({ data }) => data));
  const after = before.map(convertTransaction);
  if (after.every((transaction, i) => transaction === before[i])) return entries;

  const octets = await encodeBatch(after);
  const pieceSize = Math.ceil(octets.length / entries.length);
  return entries.map((entry, i) => {
    const data = octets.subarray(i * pieceSize, (i + 1) * pieceSize);
    return { ...entry, data: encode({ ...commands[i], data }) };
  });
}

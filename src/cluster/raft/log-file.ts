// SPDX-License-Identifier: Apache-2.0
/**
 * The log on disk: the votes and the acknowledged entries of this server.
 *
 * A file is a sequence of records. The checksum of each includes that of the one before it. When
 * the file is too large, a new file is written with all records that are still needed, and replaces
 * it.
 *
 * Invariants
 *   D1  A write resolves when it and all earlier ones are on disk. Writes that arrive while the
 *       disk is busy are combined into one record, so only the last record can be incomplete.
 *   D2  An incomplete last record is dropped: a crash leaves one. It may also have been acknowledged
 *       and damaged later (H3 of history.ts). A log with damage anywhere else is refused.
 *   D3  After a disk error the system may have dropped data that it could not write, and report success
 *       the next time. So the whole record is written again, until that succeeds (disk.ts), and the whole
 *       log when it is opened. After any other error nothing more is written.
 */
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { crc32 } from "node:zlib";
import { decode, encode } from "@msgpack/msgpack";
import { makeFolder } from "../../base/system/folder.ts";
import { type AsyncAppendLog, openAsyncAppendLog } from "../../state/files/append-log.ts";
import { NO_SNAPSHOT } from "../../state/raft/raft.ts";
import type { Entry, HardState, Ready, SnapshotMeta } from "../../state/raft/types.ts";
import { isDiskError, type Persist } from "../thread/disk.ts";
import { syncPath, writeDurable } from "../thread/files.ts";

/** The persistent state of Raft. */
export interface LogContent {
  /** Random id, created with the log; a new log means a new member. */
  readonly incarnation: string;
  readonly hardState: HardState;
  readonly snapshot: SnapshotMeta;
  readonly entries: readonly Entry[];
}

export type LogWrite = Pick<Ready, "hardState" | "restored" | "entries">;

export interface LogFile {
  /** The content when it was opened. */
  readonly content: LogContent;
  /** Octets of the present file. */
  readonly size: () => number;
  /** D1. Rejects after an error that is not repeated (D3). Null: there is nothing to wait for. */
  write(write: LogWrite): Promise<void> | null;
  /** Begins a new file with this content, which is what was written so far, or a part of it. */
  renew(content: Omit<LogContent, "incarnation">): Promise<void>;
  close(): Promise<void>;
}

/** The log cannot be used, and a person has to decide; the message explains how. */
export class LogDamaged extends Error {}

/** Before each record: its size, a checksum of that, and one of the record. Octets. */
const HEAD = 12;
const FORMAT = 1;

/**
 * Opens the log of a folder, or begins one. Throws LogDamaged, or an error of the file system. `onSync` gets
 * how long the disk has taken to confirm each write, in milliseconds. `onTorn` is called before an
 * incomplete last record is dropped.
 */
export async function openLogFile(
  folder: string,
  onSync: (ms: number) => void = () => {},
  onTorn: () => void = () => {},
  persist: Persist = (write) => write(),
): Promise<LogFile> {
  makeFolder(folder, 0o700);
  const numbers = numbersIn(folder);
  const number = numbers.at(-1) ?? 0;
  const path = join(folder, nameOf(number));
  const content = number === 0 ? emptyContent() : parseLog(readFileSync(path), path, onTorn);
  // On a full disk the thread starts all the same, and later writes wait for this one.
  let current = await begin(folder, number + 1, content).catch((error) => {
    if (isDiskError(error)) return null;
    throw error;
  });
  const waiting: Job[] = [];
  let failed: { readonly error: unknown } | null = null;
  let busy: Promise<void> | null = null;

  const work = async (): Promise<void> => {
    while (waiting.length > 0) {
      const others = waiting.findIndex(({ renew }) => renew !== null);
      const count = others < 0 ? waiting.length : Math.max(1, others);
      const batch = waiting.splice(0, count);
      try {
        const { renew } = batch[0]!;
        const writes = batch.flatMap(({ write }) => write);
        if (renew === null) await persist(() => append(current!, writes, onSync));
        else current = await persist(() => replace(folder, current ?? { number }, renew));
      } catch (error) {
        // D3.
        failed = { error };
        for (const { reject } of [...batch, ...waiting.splice(0)]) reject(error);
        return;
      }
      for (const { resolve } of batch) resolve();
    }
    busy = null;
  };
  const enqueue = (write: readonly LogWrite[], renew: LogContent | null): Promise<void> =>
    new Promise((resolve, reject) => {
      if (failed !== null) {
        reject(failed.error);
        return;
      }
      waiting.push({ write, renew, resolve, reject });
      busy ??= work();
    });

  // Its failure is that of the next write.
  if (current === null) enqueue([], content).catch(() => {});

  return {
    content,
    size: () => current?.log.size ?? 0,
    write(write) {
      const isEmpty = !hasContent(write);
      if (isEmpty && busy === null && failed === null) return null;
      return enqueue(isEmpty ? [] : [write], null);
    },
    renew: (next) => enqueue([], { ...next, incarnation: content.incarnation }),
    async close() {
      await busy;
      await current?.log.close();
    },
  };
}

interface Job {
  readonly write: readonly LogWrite[];
  readonly renew: LogContent | null;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

function hasContent({ hardState, restored, entries }: LogWrite): boolean {
  return hardState !== null || restored !== null || entries.length > 0;
}

interface OpenFile {
  readonly number: number;
  readonly log: AsyncAppendLog;
  /** Checksum of the last record. */
  sum: number;
}

/** One record for all that came together. */
async function append(
  file: OpenFile,
  writes: readonly LogWrite[],
  onSync: (ms: number) => void,
): Promise<void> {
  if (writes.length === 0) return;
  const { octets, sum } = recordOf(writes, file.sum);
  onSync(await file.log.append(octets));
  file.sum = sum;
}

function recordOf(value: unknown, before: number): { octets: Uint8Array; sum: number } {
  const payload = encode(value);
  const octets = new Uint8Array(HEAD + payload.length);
  const view = new DataView(octets.buffer);
  const sum = crc32(payload, before);
  view.setUint32(0, payload.length);
  view.setUint32(4, crc32(octets.subarray(0, 4), before));
  view.setUint32(8, sum);
  octets.set(payload, HEAD);
  return { octets, sum };
}

async function replace(
  folder: string,
  before: Pick<OpenFile, "number"> & Partial<OpenFile>,
  content: LogContent,
): Promise<OpenFile> {
  const next = await begin(folder, before.number + 1, content);
  await before.log?.close();
  return next;
}

/** Makes a log that does not begin empty, in a folder without one. */
export async function beginLogFile(folder: string, content: LogContent): Promise<void> {
  makeFolder(folder, 0o700);
  await (await begin(folder, 1, content)).log.close();
}

/** Makes a file with this content, durable before it has its name, and removes those before it. */
async function begin(folder: string, number: number, content: LogContent): Promise<OpenFile> {
  const { octets, sum } = recordOf({ format: FORMAT, ...content }, 0);
  const path = join(folder, nameOf(number));
  // It may have megabytes, and heartbeats must go on.
  await writeDurable(path, octets);
  await syncPath(folder);
  for (const old of numbersIn(folder)) if (old < number) await rm(join(folder, nameOf(old)));
  return { number, log: await openAsyncAppendLog(path, octets.length), sum };
}

const nameOf = (number: number): string => `${String(number).padStart(8, "0")}.log`;

function numbersIn(folder: string): readonly number[] {
  return readdirSync(folder)
    .filter((name) => /^\d+\.log$/.test(name))
    .map((name) => Number.parseInt(name, 10))
    .sort((a, b) => a - b);
}

function emptyContent(): LogContent {
  const incarnation = randomBytes(8).toString("hex");
  return { incarnation, hardState: { term: 0, vote: "" }, snapshot: NO_SNAPSHOT, entries: [] };
}

/** Reads a whole log. Throws LogDamaged. */
export function parseLog(octets: Buffer, path: string, onTorn: () => void): LogContent {
  let content: (LogContent & { readonly format: number }) | null = null;
  let sum = 0;
  for (let at = 0; at < octets.length; ) {
    const read = readRecord(octets, at, sum);
    // The first record was durable before the file had its name.
    if (read === "torn" && content !== null) {
      onTorn();
      return content;
    }
    if (typeof read === "string") throw new LogDamaged(damageText(path, at));
    const value = decode(read.payload);
    if (content === null) {
      content = value as LogContent & { readonly format: number };
      if (content.format !== FORMAT)
        throw new LogDamaged(`${path} has a format that this version cannot read`);
    } else for (const write of value as LogWrite[]) content = after(content, write);
    sum = read.sum;
    at += HEAD + read.payload.length;
  }
  if (content === null) throw new LogDamaged(damageText(path, 0));
  return content;
}

function damageText(path: string, at: number): string {
  return `${path} is damaged at byte ${at}: stop the server, move the folder ${dirname(path)} away, and start it again. It then gets everything from the others; without others, run \`azimuth fleet recover\``;
}

/** D2. */
function readRecord(
  octets: Buffer,
  at: number,
  before: number,
): { readonly payload: Uint8Array; readonly sum: number } | "torn" | "damaged" {
  const isZeroFrom = (from: number): boolean => octets.subarray(from).every((one) => one === 0);
  if (at + HEAD > octets.length || isZeroFrom(at)) return "torn";
  if (octets.readUInt32BE(at + 4) !== crc32(octets.subarray(at, at + 4), before)) {
    return isZeroFrom(at + HEAD) ? "torn" : "damaged";
  }
  const end = at + HEAD + octets.readUInt32BE(at);
  if (end > octets.length) return "torn";
  const payload = new Uint8Array(octets.buffer, octets.byteOffset + at + HEAD, end - at - HEAD);
  const sum = crc32(payload, before);
  if (sum === octets.readUInt32BE(at + 8)) return { payload, sum };
  return isZeroFrom(end) ? "torn" : "damaged";
}

/** The content after a write. */
function after<T extends LogContent>(content: T, write: LogWrite): T {
  const retained = write.restored === null ? content.entries : [];
  const first = write.entries[0]?.index ?? Number.POSITIVE_INFINITY;
  const base = retained[0]?.index ?? first;
  return {
    ...content,
    hardState: write.hardState ?? content.hardState,
    snapshot: write.restored ?? content.snapshot,
    entries: [...retained.slice(0, Math.max(0, first - base)), ...write.entries],
  };
}

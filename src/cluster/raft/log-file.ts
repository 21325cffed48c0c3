// SPDX-License-Identifier: Apache-2.0
/**
 * The write-ahead log of Raft on disk: the hard state (term and vote), the position of the
 * snapshot, and the entries of this server.
 *
 * A file is a sequence of records, and the checksum of each covers that of the previous one. The
 * first record has the whole content, and each later one a list of writes. To compact the log, a
 * new file with the content that is still needed replaces the old one.
 *
 * Invariants
 *   D1  A write resolves when it and all earlier ones are on disk. Writes that arrive while the
 *       disk is busy are combined into one record, so only the last record can be incomplete.
 *   D2  An incomplete last record is dropped: a crash leaves one. It may also have been acknowledged
 *       and damaged later (H3 of history.ts). A log with damage anywhere else is refused. A full
 *       disk leaves no such record, because a failed write is cut off.
 *   D3  After a disk error the kernel may drop the data that it could not write, and report success
 *       the next time. So the whole record is written again until that succeeds (disk.ts), and the
 *       whole log is rewritten when it is opened. After any other error nothing more is written.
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
import { syncIfPresent, writeDurable } from "../thread/files.ts";

/** The persistent state of Raft. */
export interface LogContent {
  /** Random id, created with the log; a new log means a new member. */
  readonly incarnation: string;
  readonly hardState: HardState;
  readonly snapshot: SnapshotMeta;
  readonly entries: readonly Entry[];
}

/**
 * `hardState` is null if it is unchanged. `restored` is a snapshot that replaces all earlier
 * entries, or null.
 */
export type LogWrite = Pick<Ready, "hardState" | "restored" | "entries">;

export interface LogFile {
  /** The content when it was opened. */
  readonly content: LogContent;
  /** The size of the current file, in octets. */
  readonly size: () => number;
  /**
   * Resolves when the write is on disk (D1), and rejects after an error that is not retried (D3).
   * Returns null if there is nothing to wait for.
   */
  write(write: LogWrite): Promise<void> | null;
  /**
   * Compacts the log: starts a new file with this content, which is all or part of what was written
   * so far.
   */
  renew(content: Omit<LogContent, "incarnation">): Promise<void>;
  close(): Promise<void>;
}

/** The log is unusable and an operator must act; the message explains how. */
export class LogDamaged extends Error {}

/**
 * Octets in the header of a record: the size, a checksum of the size, and a checksum of the
 * payload.
 */
const HEADER_SIZE = 12;
const FORMAT = 1;

/**
 * Opens the log in a folder, or creates one. Throws `LogDamaged`, or an error of the file system.
 * `onSync` gets the duration of each sync in milliseconds. `onTorn` is called before an incomplete
 * last record is dropped. `persist` wraps each write, and may retry it.
 */
export async function openLogFile(
  folder: string,
  onSync: (ms: number) => void = () => {},
  onTorn: () => void = () => {},
  persist: Persist = (write) => write(),
): Promise<LogFile> {
  makeFolder(folder, 0o700);
  const numbers = listFileNumbers(folder);
  const number = numbers.at(-1) ?? 0;
  const path = join(folder, formatFileName(number));
  const content = number === 0 ? emptyContent() : parseLog(readFileSync(path), path, onTorn);

  // The content is copied to a new file (D3). On a full disk the thread still starts: `current` is
  // then null, and later writes wait until this file is created.
  let current = await createFile(folder, number + 1, content).catch((error) => {
    if (isDiskError(error)) return null;
    throw error;
  });

  const queue: Job[] = [];
  let failure: { readonly error: unknown } | null = null;
  // The run of `processQueue`; null while nothing is queued.
  let running: Promise<void> | null = null;

  const processQueue = async (): Promise<void> => {
    while (queue.length > 0) {
      // Writes are combined up to the next renewal, and a renewal runs alone.
      const firstRenewal = queue.findIndex(({ renew }) => renew !== null);
      const count = firstRenewal < 0 ? queue.length : Math.max(1, firstRenewal);
      const batch = queue.splice(0, count);

      try {
        const { renew } = batch[0]!;
        const writes = batch.flatMap(({ write }) => write);
        if (renew === null) await persist(() => appendRecord(current!, writes, onSync));
        else current = await persist(() => replaceFile(folder, current ?? { number }, renew));
      } catch (error) {
        // Nothing more is written after such an error (D3).
        failure = { error };
        for (const { reject } of [...batch, ...queue.splice(0)]) reject(error);
        return;
      }

      for (const { resolve } of batch) resolve();
    }
    running = null;
  };

  const enqueue = (write: readonly LogWrite[], renew: LogContent | null): Promise<void> =>
    new Promise((resolve, reject) => {
      if (failure !== null) {
        reject(failure.error);
        return;
      }
      queue.push({ write, renew, resolve, reject });
      running ??= processQueue();
    });

  // If this fails, the next write reports the error.
  if (current === null) enqueue([], content).catch(() => {});

  return {
    content,
    size: () => current?.log.size ?? 0,
    write(write) {
      // An empty write still waits for the earlier ones, so that messages stay in order.
      const isEmpty = !hasContent(write);
      if (isEmpty && running === null && failure === null) return null;
      return enqueue(isEmpty ? [] : [write], null);
    },
    renew: (next) => enqueue([], { ...next, incarnation: content.incarnation }),
    async close() {
      await running;
      await current?.log.close();
    },
  };
}

/** An item of the queue: writes to append, or with `renew` the content of a new file. */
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

async function appendRecord(
  file: OpenFile,
  writes: readonly LogWrite[],
  onSync: (ms: number) => void,
): Promise<void> {
  if (writes.length === 0) return;
  const { octets, sum } = encodeRecord(writes, file.sum);
  onSync(await file.log.append(octets));
  file.sum = sum;
}

const encodeFirstRecord = (content: LogContent) => encodeRecord({ format: FORMAT, ...content }, 0);

export const encodeLog = (content: LogContent): Uint8Array => encodeFirstRecord(content).octets;

function encodeRecord(value: unknown, previousSum: number): { octets: Uint8Array; sum: number } {
  const payload = encode(value);
  const octets = new Uint8Array(HEADER_SIZE + payload.length);
  const view = new DataView(octets.buffer);
  const sum = crc32(payload, previousSum);

  view.setUint32(0, payload.length);
  view.setUint32(4, crc32(octets.subarray(0, 4), previousSum));
  view.setUint32(8, sum);
  octets.set(payload, HEADER_SIZE);
  return { octets, sum };
}

async function replaceFile(
  folder: string,
  previous: Pick<OpenFile, "number"> & Partial<OpenFile>,
  content: LogContent,
): Promise<OpenFile> {
  const next = await createFile(folder, previous.number + 1, content);
  await previous.log?.close();
  return next;
}

/** Creates a log with this content, in a folder that has none. */
export async function beginLogFile(folder: string, content: LogContent): Promise<void> {
  makeFolder(folder, 0o700);
  await (await createFile(folder, 1, content)).log.close();
}

/**
 * Creates a file with this content, which is durable before it gets its name, and removes the older
 * files.
 */
async function createFile(folder: string, number: number, content: LogContent): Promise<OpenFile> {
  const { octets, sum } = encodeFirstRecord(content);
  const path = join(folder, formatFileName(number));
  // The write is asynchronous, because it may have megabytes and heartbeats must go on.
  await writeDurable(path, octets);
  await syncIfPresent(folder);

  for (const old of listFileNumbers(folder))
    if (old < number) await rm(join(folder, formatFileName(old)));
  return { number, log: await openAsyncAppendLog(path, octets.length), sum };
}

const formatFileName = (number: number): string => `${String(number).padStart(8, "0")}.log`;

function listFileNumbers(folder: string): readonly number[] {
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
  for (let offset = 0; offset < octets.length; ) {
    const record = readRecord(octets, offset, sum);
    // The first record cannot be torn, because it was durable before the file got its name.
    if (record === "torn" && content !== null) {
      onTorn();
      return content;
    }
    if (typeof record === "string") throw new LogDamaged(describeDamage(path, offset));

    const value = decode(record.payload);
    if (content === null) {
      content = value as LogContent & { readonly format: number };
      if (content.format !== FORMAT)
        throw new LogDamaged(`${path} has a format that this version cannot read`);
    } else for (const write of value as LogWrite[]) content = applyWrite(content, write);

    sum = record.sum;
    offset += HEADER_SIZE + record.payload.length;
  }

  if (content === null) throw new LogDamaged(describeDamage(path, 0));
  return content;
}

function describeDamage(path: string, offset: number): string {
  return `${path} is damaged at byte ${offset}: stop the server, move the folder ${dirname(path)} away, and start it again. It then gets everything from the others; without others, run \`azimuth fleet recover\``;
}

/**
 * Reads one record. A bad record is "torn" if only zeros or the end of the file follow it, as after
 * a crash, and otherwise "damaged" (D2).
 */
function readRecord(
  octets: Buffer,
  offset: number,
  previousSum: number,
): { readonly payload: Uint8Array; readonly sum: number } | "torn" | "damaged" {
  const isZeroFrom = (from: number): boolean => octets.subarray(from).every((octet) => octet === 0);
  if (offset + HEADER_SIZE > octets.length || isZeroFrom(offset)) return "torn";
  // The checksum of the size is wrong, so the end of this record is unknown.
  if (octets.readUInt32BE(offset + 4) !== crc32(octets.subarray(offset, offset + 4), previousSum)) {
    return isZeroFrom(offset + HEADER_SIZE) ? "torn" : "damaged";
  }

  const end = offset + HEADER_SIZE + octets.readUInt32BE(offset);
  if (end > octets.length) return "torn";

  const payload = new Uint8Array(
    octets.buffer,
    octets.byteOffset + offset + HEADER_SIZE,
    end - offset - HEADER_SIZE,
  );
  const sum = crc32(payload, previousSum);
  if (sum === octets.readUInt32BE(offset + 8)) return { payload, sum };
  return isZeroFrom(end) ? "torn" : "damaged";
}

/** Returns the content after a write. Its entries replace those with the same or a higher index. */
function applyWrite<T extends LogContent>(content: T, write: LogWrite): T {
  const retained = write.restored === null ? content.entries : [];
  const firstNewIndex = write.entries[0]?.index ?? Number.POSITIVE_INFINITY;
  const firstRetainedIndex = retained[0]?.index ?? firstNewIndex;
  return {
    ...content,
    hardState: write.hardState ?? content.hardState,
    snapshot: write.restored ?? content.snapshot,
    entries: [
      ...retained.slice(0, Math.max(0, firstNewIndex - firstRetainedIndex)),
      ...write.entries,
    ],
  };
}

// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps what V8 compiles of a script for the next start. Node's own compile cache is made before a
 * module runs, and so lacks nearly all of its functions. This one is made afterwards.
 *
 * Invariants
 *   optional  A cache that is missing, damaged, of another text or of another Node.js only costs time.
 *   trusted   A cache is run as code, so the caller puts it where only those write who may write the program.
 */
import {
  accessSync,
  appendFileSync,
  constants,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { cachedDataVersionTag } from "node:v8";
import { Script } from "node:vm";
import { threadId } from "node:worker_threads";
import { crc32 } from "node:zlib";
import { whenCalm } from "./garbage.ts";
import { withoutGrowthLimit } from "./heap.ts";

/**
 * A file is the code, one octet that counts the runs that have added to it, and a checksum of these and the text. V8
 * checks neither code nor text, and would crash.
 */
const TRAILER_SIZE = 5;
const CHECKSUM_SIZE = 4;

/** So many runs add their functions to a cache. The first may have been `--help`, or a server that nobody asked. */
const RUNS_MAX = 6;

/**
 * A script is saved after these delays from its compilation, and if its thread exits before. The first is shorter than
 * that of `collectAfterStart`, which drops code, and the second is for a slow start. A save blocks its thread for
 * longer than thousands of answers take, so it also waits until the process is calm.
 */
const SAVE_AFTER_MS = { first: 1500, last: 15_000 } as const;

/** Another thread may change V8's flags during a try. */
const SAVE_TRIES = 3;

interface Unsaved {
  readonly script: Script;
  readonly file: string;
  readonly textChecksum: number;
  /** Identifies V8 and its flags. Code fits only those under which it was saved. */
  readonly tag: number;
  /** With this one. */
  readonly runs: number;
  savedSize: number;
}

const unsaved = new Set<Unsaved>();

/** Compiles `text`, which is ASCII. The name of its cache begins with `stem`. */
export function compileWithCache(text: Buffer, filename: string, stem: string): Script {
  const tag = cachedDataVersionTag();
  const file = `${stem}.${process.version}-${nameFlags(tag)}`;
  const textChecksum = crc32(text);
  const cache = readCache(file, textChecksum);
  const script = new Script(text.toString("latin1"), { filename, cachedData: cache?.code });

  const runs = cache === null || script.cachedDataRejected ? 1 : cache.runs + 1;
  if (runs <= RUNS_MAX && canWrite(dirname(file))) {
    saveLater({ script, file, textChecksum, tag, runs, savedSize: 0 });
  }
  return script;
}

/** The header of cached code has the hashes of V8's version, of the length of the text, and of the flags. */
const HEADER_SIZE = 16;
const namesByTag = new Map<number, string>();

/** The tag itself also depends on the processor. Cached code does not, and a package takes it to other machines. */
function nameFlags(tag: number): string {
  if (!namesByTag.has(tag)) {
    const header = new Script("").createCachedData().subarray(0, HEADER_SIZE);
    namesByTag.set(tag, crc32(header).toString(16));
  }
  return namesByTag.get(tag)!;
}

function readCache(file: string, textChecksum: number): { code: Buffer; runs: number } | null {
  try {
    const octets = readFileSync(file);
    const checked = octets.subarray(0, -CHECKSUM_SIZE);
    if (crc32(checked, textChecksum) !== octets.readUInt32LE(checked.length)) return null;
    return { code: octets.subarray(0, -TRAILER_SIZE), runs: checked.at(-1)! };
  } catch {
    return null;
  }
}

function canWrite(folder: string): boolean {
  try {
    mkdirSync(folder, { recursive: true, mode: 0o755 });
    accessSync(folder, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

function saveLater(entry: Unsaved): void {
  if (unsaved.size === 0) process.on("exit", saveAll);
  unsaved.add(entry);

  const saveLast = (): void => {
    save(entry);
    unsaved.delete(entry);
    if (unsaved.size === 0) process.off("exit", saveAll);
  };
  setTimeout(whenCalm, SAVE_AFTER_MS.first, () => save(entry)).unref();
  setTimeout(whenCalm, SAVE_AFTER_MS.last, saveLast).unref();
}

function saveAll(): void {
  for (const entry of unsaved) save(entry);
}

function save(entry: Unsaved): void {
  try {
    const code = serialize(entry);
    // V8 drops functions that have not run lately.
    if (code === null || code.length <= entry.savedSize) return;
    writeCache(entry, code);
    entry.savedSize = code.length;
  } catch {
    // For example, the disk is full.
  }
}

/** Others may read and write the file meanwhile. The last writer wins. */
function writeCache({ file, textChecksum, runs }: Unsaved, code: Buffer): void {
  const trailer = Buffer.alloc(TRAILER_SIZE);
  trailer[0] = runs;
  trailer.writeUInt32LE(crc32(trailer.subarray(0, 1), crc32(code, textChecksum)), 1);

  const temporary = `${file}.${process.pid}-${threadId}`;
  try {
    writeFileSync(temporary, code, { mode: 0o644 });
    appendFileSync(temporary, trailer);
    renameSync(temporary, file);
  } finally {
    rmSync(temporary, { force: true });
  }
}

/** Returns the code for the flags under which the script was compiled. A server changes one after its start. */
function serialize({ script, tag }: Unsaved): Buffer | null {
  const serializeIfFit = (): Buffer | null => {
    if (cachedDataVersionTag() !== tag) return null;
    const code = script.createCachedData();
    return cachedDataVersionTag() === tag ? code : null;
  };

  let code = serializeIfFit();
  for (let i = 0; code === null && i < SAVE_TRIES; i += 1)
    code = withoutGrowthLimit(serializeIfFit);
  return code;
}

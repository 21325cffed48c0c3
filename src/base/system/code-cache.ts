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
  constants,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { cachedDataVersionTag } from "node:v8";
import { Script } from "node:vm";
import { threadId } from "node:worker_threads";
import { crc32 } from "node:zlib";
import { withoutGrowthLimit } from "./heap.ts";

/** A file is the code, and then a checksum of text and code. V8 checks neither, and would crash. */
const CHECKSUM_SIZE = 4;

/**
 * A script that had no cache is saved at these times after it was compiled, and when its thread exits. Some threads are
 * ended without an exit. The first time is before `collectAfterStart` drops code, the second is for a slow start.
 */
const SAVE_AFTER_MS = [2000, 15_000];

/** Another thread may change V8's flags during a try. */
const SAVE_TRIES = 3;

interface Unsaved {
  readonly script: Script;
  readonly file: string;
  readonly textChecksum: number;
  /** Identifies V8 and its flags. Code fits only those under which it was saved. */
  readonly tag: number;
}

const unsaved = new Set<Unsaved>();

/** Compiles `text`, which is ASCII. The name of its cache begins with `stem`. */
export function compileWithCache(text: Buffer, filename: string, stem: string): Script {
  const tag = cachedDataVersionTag();
  const file = `${stem}.${process.version}-${tag.toString(16)}`;
  const textChecksum = crc32(text);
  const cachedData = readCache(file, textChecksum);
  const script = new Script(text.toString("latin1"), { filename, cachedData });

  const isCached = cachedData !== undefined && !script.cachedDataRejected;
  if (!isCached && makeRoom(file)) saveLater({ script, file, textChecksum, tag });
  return script;
}

function readCache(file: string, textChecksum: number): Buffer | undefined {
  try {
    const octets = readFileSync(file);
    const code = octets.subarray(0, -CHECKSUM_SIZE);
    return crc32(code, textChecksum) === octets.readUInt32LE(code.length) ? code : undefined;
  } catch {
    return undefined;
  }
}

/** Removes a cache that does not fit. Returns false if none can be written. */
function makeRoom(file: string): boolean {
  try {
    mkdirSync(dirname(file), { recursive: true, mode: 0o755 });
    accessSync(dirname(file), constants.W_OK);
    rmSync(file, { force: true });
    return true;
  } catch {
    return false;
  }
}

function saveLater(entry: Unsaved): void {
  if (unsaved.size === 0) process.once("exit", () => unsaved.forEach(save));
  unsaved.add(entry);
  for (const afterMs of SAVE_AFTER_MS) setTimeout(save, afterMs, entry).unref();
}

function save(entry: Unsaved): void {
  const { file, textChecksum } = entry;
  const temporary = `${file}.${process.pid}-${threadId}`;
  try {
    const code = serialize(entry);
    // The larger cache has more functions. It may be that of another process.
    const savedSize = statSync(file, { throwIfNoEntry: false })?.size ?? 0;
    if (code === null || code.length + CHECKSUM_SIZE <= savedSize) return;

    const checksum = Buffer.alloc(CHECKSUM_SIZE);
    checksum.writeUInt32LE(crc32(code, textChecksum));
    try {
      writeFileSync(temporary, Buffer.concat([code, checksum]), { mode: 0o644 });
      renameSync(temporary, file);
    } finally {
      rmSync(temporary, { force: true });
    }
  } catch {
    // For example, the disk is full.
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

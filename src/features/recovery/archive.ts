// SPDX-License-Identifier: Apache-2.0
/**
 * Writes and reads the file of a backup, a tar archive that may be compressed with gzip. Its
 * members are:
 *
 *   config/…        files in and below the folder of the configuration
 *   state/…         files of the state folder
 *   outside/…       other files that the configuration names, by their absolute paths
 *   manifest.json   the last member: the digest of each of the others
 *
 * The manifest is needed because tar has no checksum of the content, and an archive that was cut
 * between two members looks complete.
 */
import { createHash } from "node:crypto";
import { createReadStream, createWriteStream } from "node:fs";
import { open } from "node:fs/promises";
import { Readable, type Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip, createGzip } from "node:zlib";
import tar from "tar-stream";
import * as z from "zod";
import { reasonOf } from "../../base/common/reason.ts";
import { isSafeRelativePath } from "../../state/revision/revision.ts";

const MANIFEST = "manifest.json";
const FORMAT = 1;
/** Enough for a million files. Octets. */
const MANIFEST_SIZE_MAX = 256 * 1024 * 1024;

export const AREAS = ["config", "state", "outside"] as const;
export type Area = (typeof AREAS)[number];

const manifestShape = z.object({
  format: z.literal(FORMAT),
  /** The version of Azimuth that made the backup. */
  version: z.string(),
  madeAt: z.string(),
  /** `node.name`. */
  name: z.string(),
  /** Absolute path of the configuration on the machine of the backup. */
  config: z.string(),
  /** SHA-256 by the name of the member. */
  digests: z.record(z.string(), z.string()),
  /** Names of members that a restore may leave out (needed-files.ts). */
  optional: z.array(z.string()).optional(),
  /** The rights of folders outside the state, named like members. */
  folders: z.record(z.string(), z.object({ mode: z.int(), uid: z.int(), gid: z.int() })).optional(),
});

export type Manifest = z.infer<typeof manifestShape>;

export interface Member {
  readonly area: Area;
  /** The path within the area. */
  readonly path: string;
  readonly size: number;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
}

export type Content = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
export type AddMember = (member: Member, content: Content) => Promise<void>;

/** The archive cannot be used. The message is meant for the operator. */
export class BadArchive extends Error {}

export const memberName = ({ area, path }: Pick<Member, "area" | "path">): string =>
  `${area}/${path}`;

/**
 * Creates `file`, readable only by its owner, and flushes it to disk. `fill` adds the members one
 * after the other. It may still change the lists in `about`, since the manifest is written last.
 */
export async function writeArchive(
  file: string,
  isCompressed: boolean,
  about: Omit<Manifest, "format" | "digests">,
  fill: (add: AddMember) => Promise<void>,
): Promise<void> {
  const pack = tar.pack();
  // "wx" fails if the file exists.
  const output = createWriteStream(file, { flags: "wx", mode: 0o600, flush: true });
  // The streams of tar-stream work like those of Node.js, but have other types.
  const source = pack as unknown as Readable;
  const written = isCompressed ? pipeline(source, createGzip(), output) : pipeline(source, output);

  const digests: Record<string, string> = {};
  const add: AddMember = async (member, content) => {
    const { size, mode, uid, gid } = member;
    const name = memberName(member);
    const hash = createHash("sha256");
    const entry = pack.entry({ name, size, mode, uid, gid }) as unknown as Writable;
    await pipeline(Readable.from(hashInPassing(content, hash)), entry);
    digests[name] = hash.digest("hex");
  };

  const filled = fill(add).then(() => {
    const manifest: Manifest = { format: FORMAT, ...about, digests };
    pack.entry({ name: MANIFEST, mode: 0o600 }, `${JSON.stringify(manifest, null, 2)}\n`);
    pack.finalize();
  });
  try {
    await Promise.all([written, filled]);
  } finally {
    pack.destroy();
  }
}

async function* hashInPassing(content: Content, hash: ReturnType<typeof createHash>) {
  for await (const part of content) {
    hash.update(part);
    yield part;
  }
}

/**
 * Passes each member to `take`, which must read all of it. The contents are verified only at the
 * end, so they cannot be trusted until the promise resolves. Rejects with `BadArchive`, or with the
 * error of `take`.
 */
export async function readArchive(file: string, take: AddMember): Promise<Manifest> {
  const digests = new Map<string, string>();
  let manifest: Manifest | null = null;
  for await (const { header, content } of readTarEntries(file)) {
    if (manifest !== null) throw new BadArchive(`${header.name} is not part of the backup`);
    // A manifest that is too large is not read. It is refused below, as an invalid path.
    if (header.name === MANIFEST && (header.size ?? 0) <= MANIFEST_SIZE_MAX) {
      manifest = parseManifest(await collectContent(content));
      continue;
    }

    if (digests.has(header.name)) throw new BadArchive(`it has ${header.name} twice`);
    const hash = createHash("sha256");
    await take(headerToMember(header), hashInPassing(content, hash));
    digests.set(header.name, hash.digest("hex"));
  }

  if (manifest === null)
    throw new BadArchive(`it has no ${MANIFEST}: it is incomplete, or not a backup`);
  for (const name of new Set([...Object.keys(manifest.digests), ...digests.keys()])) {
    if (digests.get(name) === manifest.digests[name]) continue;
    throw new BadArchive(`${name} is ${digests.has(name) ? "damaged" : "missing"}`);
  }
  return manifest;
}

export async function collectContent(content: Content): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  for await (const part of content) parts.push(part);
  return Buffer.concat(parts);
}

async function* readTarEntries(file: string) {
  const entries = tar.extract();
  // An error of the file must not be unhandled before the pipeline exists. It is reported below.
  const input = createReadStream(file).on("error", () => {});
  try {
    const sink = entries as unknown as Writable;
    const read = (await isGzip(file))
      ? pipeline(input, createGunzip(), sink)
      : pipeline(input, sink);
    // The loop below gets the same error.
    read.catch(() => {});
    for await (const entry of entries) {
      yield { header: entry.header, content: wrapReadErrors(entry as AsyncIterable<Uint8Array>) };
    }
  } catch (error) {
    throw toBadArchive(error);
  } finally {
    input.destroy();
  }
}

/** Turns the errors of reading into `BadArchive`, so that they differ from the errors of `take`. */
async function* wrapReadErrors(content: AsyncIterable<Uint8Array>) {
  try {
    yield* content;
  } catch (error) {
    throw toBadArchive(error);
  }
}

function toBadArchive(error: unknown): BadArchive {
  const isOfSystem = (error as NodeJS.ErrnoException).syscall !== undefined;
  const summary = isOfSystem ? "it cannot be read" : "it is damaged, or not a backup";
  return new BadArchive(`${summary}: ${reasonOf(error)}`);
}

async function isGzip(file: string): Promise<boolean> {
  const handle = await open(file);
  const { buffer } = await handle.read(Buffer.alloc(2), 0, 2, 0).finally(() => handle.close());
  // The magic number of gzip (RFC 1952).
  return buffer[0] === 0x1f && buffer[1] === 0x8b;
}

function headerToMember({ name, type, size = 0, mode = 0, uid = 0, gid = 0 }: tar.Header): Member {
  const area = AREAS.find((candidate) => name.startsWith(`${candidate}/`));
  if (area === undefined || !isSafeRelativePath(name)) {
    throw new BadArchive(`it contains the path ${name}, which is not valid in a backup`);
  }
  if (type !== "file") throw new BadArchive(`${name} is not a regular file`);
  // Only the permissions are kept, without the setuid, setgid and sticky bits.
  return { area, path: name.slice(area.length + 1), size, mode: mode & 0o777, uid, gid };
}

function parseManifest(octets: Buffer): Manifest {
  let value: { readonly format?: unknown } | null = null;
  try {
    value = JSON.parse(octets.toString());
  } catch {
    // Invalid JSON fails the check of the shape below.
  }

  if (Number(value?.format) > FORMAT) throw new BadArchive("a later version of Azimuth made it");
  const { data } = manifestShape.safeParse(value);
  if (data === undefined) throw new BadArchive(`${MANIFEST} is damaged`);
  return data;
}

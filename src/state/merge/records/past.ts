// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and writes the history that is needed to merge a changed zone file with the zone's RRset
 * rows (judge.ts). A base is the digest of an RRset before a change, and a file has "taken up" a
 * change once it contains it. The history has its own rows in the zone's scope of the store:
 *
 *   ttl <seconds>              an uncommon TTL of a base. A base is a digest, so its TTL is found by trying
 *   staged r <owner> <type>    the digest of the file that was being rolled out when this RRset was changed,
 *                              and `baseOf` the RRset before that
 *   taken r <owner> <type>     the changes of this RRset that files have taken up
 *   exports                    the last exports that have been in force
 *   files                      the last files, and which of these changes they have seen (seen.ts)
 */
import type { StoreReader } from "../../store/reader.ts";
import { type Put, putText } from "../../store/transaction.ts";
import {
  decodeRRset,
  encodeRRset,
  NO_FILE,
  type RRsetRow,
  readInPages,
  readZoneHead,
} from "../../store/zone-rows.ts";
import {
  type BesideExport,
  compareRowsWithExport,
  NO_EXPORT,
  shortDigest,
  type ZoneExport,
} from "./export-line.ts";
import {
  encodeKnownFiles,
  FILES_KEY,
  type KnownFile,
  readKnownFiles,
  type Taken,
  withFile,
} from "./seen.ts";

const TTL_KEYS = "ttl ";
export const STAGED_KEYS = "staged ";
const TAKEN_KEYS = "taken ";
const EXPORTS_KEY = "exports";
const EXPORTS_MAX = 16;

/** These TTLs get no row, so none may ever be removed from the list. */
const COMMON_TTLS: readonly number[] = [
  3600, 300, 86_400, 60, 0, 1, 5, 10, 15, 20, 30, 120, 180, 600, 900, 1200, 1800, 7200, 10_800,
  14_400, 21_600, 28_800, 38_400, 43_200, 172_800, 259_200, 604_800,
];

export interface TakenRow {
  /** The key of the RRset. */
  readonly key: string;
  readonly text: string;
}

/**
 * The history of a zone, as it applies to the "changed file": the one that is coming into force.
 */
export interface ZonePast {
  /** The TTLs that a base may have. */
  readonly ttls: readonly number[];
  /**
   * The RRsets that were changed while the file was being rolled out, by key. The value is their
   * digest (`baseOf`) before that.
   */
  readonly later: ReadonlyMap<string, string | undefined>;
  /** How the rows relate to the changed file, if that is an export. */
  readonly exported: BesideExport;
  /** Whether an export leaves this row out. */
  readonly isUnexported: (row: RRsetRow) => boolean;
  /**
   * The remembered changes (those that files have taken up), in the order of their keys. They are
   * read page by page, since an export may have millions.
   */
  readonly taken: () => Iterable<TakenRow>;
  /**
   * The bytes of all `taken` rows, and of those whose changes a later file has taken back
   * ("undone").
   */
  readonly takenSizes: () => { readonly all: number; readonly undone: number };
  /**
   * The serial of the file that was in force so far. Null if the zone had rows but no file, and
   * undefined if the store records no file at all.
   */
  readonly fileSerial: number | null | undefined;
  /** The files that have been in force, the latest first. */
  readonly files: readonly KnownFile[];
  /** The entry of `files` for the changed file, if that has been in force before. */
  readonly known: KnownFile | undefined;
  /**
   * True if the zone loses its file and is served from the store alone. Its changes then cannot
   * lose a conflict.
   */
  readonly losesFile: boolean;
  /** In a cluster a changed file need not raise its serial. */
  readonly isCluster: boolean;
  /**
   * The version of the store that the changed file has seen. It is also stored with each change
   * that this file takes up.
   */
  readonly version: number;
}

export const NO_PAST: ZonePast = {
  ttls: COMMON_TTLS,
  later: new Map(),
  exported: NO_EXPORT,
  isUnexported: () => true,
  taken: () => [],
  takenSizes: () => ({ all: 0, undone: 0 }),
  fileSerial: undefined,
  files: [],
  known: undefined,
  losesFile: false,
  isCluster: false,
  version: 0,
};

export interface ChangedFile {
  /** The digest of the file's text; NO_FILE if the zone has no file any more. */
  readonly digest: string;
  /** Its export line, if it has one. */
  readonly exported?: ZoneExport | undefined;
  readonly isUnexported?: ZonePast["isUnexported"];
}

/**
 * Reads the history of a zone, as it applies to the file `changed`. Throws if a row is damaged.
 * `onMany` is called when there is much to read.
 */
export function readZonePast(
  reader: StoreReader,
  scope: string,
  changed?: ChangedFile,
  onMany?: () => void,
): ZonePast {
  const readRows = (prefix: string) =>
    readInPages(reader, scope, prefix, onMany).map(({ key, value }) => {
      return { key: key.slice(prefix.length), text: Buffer.from(value).toString() };
    });
  const head = readZoneHead(reader, scope);
  const files = readKnownFiles(reader, scope, head);
  const exported = compareRowsWithExport(
    reader,
    scope,
    changed?.exported,
    readAppliedExports(reader, scope),
  );
  let sizes: ReturnType<typeof measureTaken> | undefined;

  return {
    ttls: [...readRows(TTL_KEYS).map(({ key }) => Number(key)), ...COMMON_TTLS],
    /**
     * The text of a `staged` row is the digest of the staged file, a space, and the digest of the
     * RRset before the change. Only rows for the changed file count.
     */
    later: new Map(
      readRows(STAGED_KEYS).flatMap(({ key, text }) => {
        const [digest, before] = text.split(" ");
        return digest === changed?.digest ? [[key, before]] : [];
      }),
    ),
    exported,
    isUnexported: changed?.isUnexported ?? NO_PAST.isUnexported,
    taken: () => readRows(TAKEN_KEYS),
    takenSizes: () => (sizes ??= measureTaken(readRows(TAKEN_KEYS))),
    fileSerial: head.file?.digest === NO_FILE ? null : head.file?.serial,
    files,
    losesFile: changed?.digest === NO_FILE,
    isCluster: head.file?.revision !== undefined,
    known: changed && files.find(({ digest }) => digest === shortDigest(changed.digest)),
    /**
     * A new export (`hasOthers`) has seen the store as it was when the export was written. Any
     * other file counts as having seen the present store.
     */
    version: exported.hasOthers ? exported.version! : head.version,
  };
}

function measureTaken(rows: Iterable<TakenRow>): { all: number; undone: number } {
  const sizes = { all: 0, undone: 0 };
  for (const { key, text } of rows) {
    sizes.all += key.length + text.length;
    // The search in the text saves decoding most rows.
    if (text.includes('"isUndone"') && areUndone(decodeTaken(key, text, [])))
      sizes.undone += key.length + text.length;
  }
  return sizes;
}

/** The store points of the exports that have been in force, the latest first. */
function readAppliedExports(reader: StoreReader, scope: string): string[] {
  const value = reader.get({ scope, key: EXPORTS_KEY })?.value;
  return value ? Buffer.from(value).toString().split(" ") : [];
}

/** Returns the write, if any, that records that an export has been in force. */
export function putAppliedExport(
  reader: StoreReader,
  scope: string,
  zoneExport?: ZoneExport,
): Put[] {
  const applied = readAppliedExports(reader, scope);
  if (zoneExport === undefined || applied.includes(zoneExport.point)) return [];
  return [
    putText(scope, EXPORTS_KEY, [zoneExport.point, ...applied].slice(0, EXPORTS_MAX).join(" ")),
  ];
}

export const areUndone = (taken: readonly Taken[]): boolean =>
  taken.every(({ isUndone }) => isUndone);

/**
 * Returns the write that puts the changed file at the front of the row `files`. A file that was
 * known keeps its version. For `lacks`, see `decodeTaken`.
 */
export function putKnownFile(scope: string, past: ZonePast, digest: string, lacks: Lacks): Put {
  const file = { digest: shortDigest(digest), version: past.known?.version ?? past.version, lacks };
  return putText(scope, FILES_KEY, encodeKnownFiles(withFile(past.files, file)));
}

type Lacks = KnownFile["lacks"];
/** The stored form of a change. `row` is in Base64, and `more` has its flags. */
type EncodedTaken = [serial: number | null, row: string, more?: Partial<Taken>, version?: number];

/**
 * Decodes the remembered changes of an RRset, oldest first. `lacks` lists the store versions whose
 * changes the file in force lacks. A change with such a version is "ahead" of that file, unless its
 * stored flags say otherwise.
 */
export function decodeTaken(key: string, text: string | null, lacks: Lacks): Taken[] {
  if (text === null) return [];
  return (JSON.parse(text) as EncodedTaken[]).map(([serial, base64, flags, version]) => {
    const row = decodeRRset({ key, value: new Uint8Array(Buffer.from(base64, "base64")) });
    return {
      isAhead: version !== undefined && lacks.includes(version),
      ...flags,
      serial,
      version,
      row,
    };
  });
}

/**
 * Encodes the remembered changes; null if there are none. `isAhead` is stored only if it differs
 * from what `lacks` implies. So a rollback changes `lacks` alone, and need not rewrite the rows of
 * a whole export.
 */
export function encodeTaken(taken: readonly Taken[], lacks: Lacks): string | null {
  const list = taken.map(
    ({ serial, row, version, replaced, isChance, isUndone, isAhead = false, result }) => {
      const isImplied = isAhead === (version !== undefined && lacks.includes(version));
      const flags = { replaced, isChance, isUndone, result, ...(!isImplied && { isAhead }) };
      const base64 = Buffer.from(encodeRRset(row)).toString("base64");
      return version === undefined ? [serial, base64, flags] : [serial, base64, flags, version];
    },
  );
  return list.length === 0 ? null : JSON.stringify(list);
}

export const putTaken = (scope: string, key: string, text: string | null): Put =>
  putText(scope, TAKEN_KEYS + key, text);

/** Returns the writes that record the uncommon TTLs of new bases. Most zones have none. */
export function putTtls(reader: StoreReader, scope: string, ttls: Iterable<number>): Put[] {
  return [...new Set(ttls)]
    .filter(
      (ttl) => !COMMON_TTLS.includes(ttl) && !reader.get({ scope, key: TTL_KEYS + ttl })?.value,
    )
    .map((ttl) => putText(scope, TTL_KEYS + ttl, "1"));
}

/**
 * Returns the write that records that an RRset is changed during the rollout of the file with this
 * digest. `before` is the digest of the RRset before the change. Only the first change is recorded.
 */
export function putStaged(
  reader: StoreReader,
  { scope, key }: Put,
  digest: string,
  before: string,
): Put[] {
  const earlier = reader.get({ scope, key: STAGED_KEYS + key })?.value;
  if (earlier && Buffer.from(earlier).toString().startsWith(digest)) return [];
  return [putText(scope, STAGED_KEYS + key, `${digest} ${before}`)];
}

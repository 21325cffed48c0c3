// SPDX-License-Identifier: Apache-2.0
/**
 * What a merge with a changed file has to know beside the RRset rows (judge.ts). It has rows of its own in
 * the scope of the zone, which version 0.3.0 ignores.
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
  besideExport,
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

/** These TTLs get no row, so none may ever leave the list. They are also tried for the bases that version 0.3.0 wrote. */
const COMMON_TTLS: readonly number[] = [
  3600, 300, 86_400, 60, 0, 1, 5, 10, 15, 20, 30, 120, 180, 600, 900, 1200, 1800, 7200, 10_800,
  14_400, 21_600, 28_800, 38_400, 43_200, 172_800, 259_200, 604_800,
];

export interface TakenRow {
  /** The key of the RRset. */
  readonly key: string;
  readonly text: string;
}

export interface ZonePast {
  /** The TTLs that a base may have. */
  readonly ttls: readonly number[];
  /** By key: `baseOf` the RRsets before they were changed while the file was being rolled out. */
  readonly later: ReadonlyMap<string, string | undefined>;
  readonly exported: BesideExport;
  /** Whether an export leaves this row out. */
  readonly isUnexported: (row: RRsetRow) => boolean;
  /** The remembered changes, in the order of their keys. They are read page by page, since an export may have millions. */
  readonly taken: () => Iterable<TakenRow>;
  /** The size of all these rows, and of those that are undone. Octets. */
  readonly takenSizes: () => { readonly all: number; readonly undone: number };
  /** The serial in the file that the rows belong to. Null: so far the zone has had no file. */
  readonly fileSerial: number | null | undefined;
  /** The files that have been in force, the latest first. */
  readonly files: readonly KnownFile[];
  /** The changed file, if it has been in force before. */
  readonly known: KnownFile | undefined;
  /** The zone returns to the API. Without a file, its changes cannot lose a conflict. */
  readonly losesFile: boolean;
  /** In a cluster a changed file need not raise its serial. */
  readonly isCluster: boolean;
  /** The version of the store that the changed file has seen. The changes that it takes up get it too. */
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
  /** As in a FileRow. */
  readonly digest: string;
  readonly exported?: ZoneExport | undefined;
  readonly isUnexported?: ZonePast["isUnexported"];
}

/** Throws if a row is damaged. */
export function readZonePast(
  reader: StoreReader,
  scope: string,
  changed?: ChangedFile,
  onMany?: () => void,
): ZonePast {
  const list = (prefix: string) =>
    readInPages(reader, scope, prefix, onMany).map(({ key, value }) => {
      return { key: key.slice(prefix.length), text: Buffer.from(value).toString() };
    });
  const head = readZoneHead(reader, scope);
  const files = readKnownFiles(reader, scope, head);
  const exported = besideExport(reader, scope, changed?.exported, readApplied(reader, scope));
  let sizes: ReturnType<typeof measureTaken> | undefined;

  return {
    ttls: [...list(TTL_KEYS).map(({ key }) => Number(key)), ...COMMON_TTLS],
    later: new Map(
      list(STAGED_KEYS).flatMap(({ key, text }) => {
        const [digest, before] = text.split(" ");
        return digest === changed?.digest ? [[key, before]] : [];
      }),
    ),
    exported,
    isUnexported: changed?.isUnexported ?? NO_PAST.isUnexported,
    taken: () => list(TAKEN_KEYS),
    takenSizes: () => (sizes ??= measureTaken(list(TAKEN_KEYS))),
    fileSerial: head.file?.digest === NO_FILE ? null : head.file?.serial,
    files,
    losesFile: changed?.digest === NO_FILE,
    isCluster: head.file?.revision !== undefined,
    known: changed && files.find(({ digest }) => digest === shortDigest(changed.digest)),
    version: exported.hasOthers ? exported.version! : head.version,
  };
}

function measureTaken(rows: Iterable<TakenRow>): { all: number; undone: number } {
  const sizes = { all: 0, undone: 0 };
  for (const { key, text } of rows) {
    sizes.all += key.length + text.length;
    if (text.includes('"isUndone"') && areUndone(decodeTaken(key, text, [])))
      sizes.undone += key.length + text.length;
  }
  return sizes;
}

function readApplied(reader: StoreReader, scope: string): string[] {
  const value = reader.get({ scope, key: EXPORTS_KEY })?.value;
  return value ? Buffer.from(value).toString().split(" ") : [];
}

/** Notes that an export has been in force. */
export function putApplied(reader: StoreReader, scope: string, made?: ZoneExport): Put[] {
  const list = readApplied(reader, scope);
  if (made === undefined || list.includes(made.point)) return [];
  return [putText(scope, EXPORTS_KEY, [made.point, ...list].slice(0, EXPORTS_MAX).join(" "))];
}

export const areUndone = (taken: readonly Taken[]): boolean =>
  taken.every(({ isUndone }) => isUndone);

/** Makes the changed file the first of the known ones. */
export function putKnownFile(scope: string, past: ZonePast, digest: string, lacks: Lacks): Put {
  const file = { digest: shortDigest(digest), version: past.known?.version ?? past.version, lacks };
  return putText(scope, FILES_KEY, encodeKnownFiles(withFile(past.files, file)));
}

type Lacks = KnownFile["lacks"];
type EncodedTaken = [serial: number | null, row: string, more?: Partial<Taken>, version?: number];

/** The oldest change comes first. */
export function decodeTaken(key: string, text: string | null, lacks: Lacks): Taken[] {
  if (text === null) return [];
  return (JSON.parse(text) as EncodedTaken[]).map(([serial, digits, more, version]) => {
    const row = decodeRRset({ key, value: new Uint8Array(Buffer.from(digits, "base64")) });
    return {
      isAhead: version !== undefined && lacks.includes(version),
      ...more,
      serial,
      version,
      row,
    };
  });
}

/** Leaves out `isAhead` where `lacks` of the file in force implies it, so that a rollback need not rewrite a whole export. */
export function encodeTaken(taken: readonly Taken[], lacks: Lacks): string | null {
  const list = taken.map(
    ({ serial, row, version, replaced, isChance, isUndone, isAhead = false, result }) => {
      const isImplied = isAhead === (version !== undefined && lacks.includes(version));
      const more = { replaced, isChance, isUndone, result, ...(!isImplied && { isAhead }) };
      const digits = Buffer.from(encodeRRset(row)).toString("base64");
      return version === undefined ? [serial, digits, more] : [serial, digits, more, version];
    },
  );
  return list.length === 0 ? null : JSON.stringify(list);
}

export const putTaken = (scope: string, key: string, text: string | null): Put =>
  putText(scope, TAKEN_KEYS + key, text);

/** Notes the uncommon TTLs of new bases. Most zones have none. */
export function putTtls(reader: StoreReader, scope: string, ttls: Iterable<number>): Put[] {
  return [...new Set(ttls)]
    .filter(
      (ttl) => !COMMON_TTLS.includes(ttl) && !reader.get({ scope, key: TTL_KEYS + ttl })?.value,
    )
    .map((ttl) => putText(scope, TTL_KEYS + ttl, "1"));
}

/** Notes that an RRset is written during the rollout of the file with this digest. Only the first write counts. */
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

// SPDX-License-Identifier: Apache-2.0
/**
 * The versions and timers of all secondary zones of one server, in one SQLite file. So thousands of
 * zones wait for the disk once. A zone is named by its `file` (src/steering/resource/saved-path.ts).
 * Its records are in wire form (src/dns/zone/wire-zone.ts), cut into pieces. A difference is a further piece.
 *
 * Invariants
 *   whole-version  The row of a zone names a version only when all its pieces are there, and gets the timers of
 *                  that version in the same transaction.
 *   own-version    Timers and differences are written only to the version that they belong to. During an upgrade
 *                  two servers write the file.
 */
import { randomInt } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import type { SoaTimes } from "../../serving/transfer/secondary-state.ts";
import {
  buildSavedZonePath,
  SAVED_ZONES_FILE,
  splitSavedZonePath,
} from "../../steering/resource/saved-path.ts";
import type { Connection } from "./database.ts";
import { changeSavedZones, isDamage, openSavedZones } from "./saved-zones-file.ts";

/** A piece also travels between servers, and must not delay the heartbeats on that connection. */
export const PIECE_SIZE = 256 * 1024;

export interface ZoneTimers {
  readonly serial: number;
  readonly times: SoaTimes;
  /** This and `expiresAt` are UNIX times in milliseconds. */
  readonly confirmedAt: number;
  readonly expiresAt: number;
}

export interface ZoneVersion {
  /** Random. It stays when differences are appended. */
  readonly id: number;
  readonly wire: Uint8Array;
}

export interface SavedSize {
  readonly id: number;
  /** The octets of the version with its differences, and without them. */
  readonly size: number;
  readonly baseSize: number;
}

export interface SavedZone extends SavedSize {
  readonly timers: ZoneTimers;
}

/** Without a `version`, only the timers change. */
export interface ZoneWrite {
  readonly file: string;
  readonly timers: ZoneTimers;
  readonly version: ZoneVersion | null;
}

interface PieceKey {
  readonly name: string;
  readonly id: number;
  readonly at: number;
}

type ZoneRow = SavedSize & SoaTimes & Omit<ZoneTimers, "times">;

export function createZoneVersion(wire: Uint8Array): ZoneVersion {
  return { id: randomInt(2 ** 48 - 1), wire };
}

/** Like the stamp of a file, it changes with the records, and has the size in its second part. */
export const stampOfVersion = ({ id, wire }: ZoneVersion): string => formatStamp(id, wire.length);

export const formatStamp = (id: number, size: number): string => `${id}-${size}`;

/** Returns "" if the zone is not saved, or cannot be read. */
export function readSavedStamp(file: string): string {
  const saved = peekSavedZone(file);
  return saved === null ? "" : formatStamp(saved.id, saved.size);
}

/** By file: the versions that this thread could not remove, as on a full disk. It ignores them. */
const unremoved = new Map<string, number>();

/** Returns null if the zone is not saved. Throws if the file cannot be read. */
export function findSavedZone(file: string): SavedZone | null {
  const { folder, name } = splitSavedZonePath(file);
  const row = openSavedZones(folder)?.sql("SELECT * FROM zones WHERE name = ?").get(name);
  if (row === undefined || unremoved.get(file) === row["id"]) return null;

  const { id, size, baseSize, serial, confirmedAt, expiresAt } = row as unknown as ZoneRow;
  const { refreshSecs, retrySecs, expireSecs } = row as unknown as ZoneRow;
  const times = { refreshSecs, retrySecs, expireSecs };
  return { id, size, baseSize, timers: { serial, times, confirmedAt, expiresAt } };
}

/** Also returns null if the file cannot be read, which the compilation of the zone reports. */
export function peekSavedZone(file: string): SavedZone | null {
  try {
    return findSavedZone(file);
  } catch {
    return null;
  }
}

/**
 * Reads a version with its differences, into the memory that `allocate` returns for its size.
 * Returns null if the zone is not saved, or if `allocate` does. Throws if the file cannot be read.
 */
export function readSavedVersion(
  file: string,
  allocate: (size: number) => Uint8Array | null = (size) => new Uint8Array(size),
): ZoneVersion | null {
  const { folder, name } = splitSavedZonePath(file);
  const connection = openSavedZones(folder);
  if (connection === null) return null;

  return connection.atomically("DEFERRED", () => {
    const row = connection.sql("SELECT id, size FROM zones WHERE name = ?").get(name);
    const { id, size } = (row ?? {}) as Partial<SavedSize>;
    const wire = id === undefined || unremoved.get(file) === id ? null : allocate(size!);
    if (wire === null) return null;

    for (let at = 0; at < wire.length; ) {
      const piece = readPiece(connection, { name, id: id!, at });
      if (!piece?.length) throw new Error("a piece is missing");
      wire.set(piece, at);
      at += piece.length;
    }
    return { id: id!, wire };
  });
}

/** Returns the piece that begins at `at`; null if there is none, or the version was replaced. */
export function readSavedPiece(file: string, id: number, at: number): Uint8Array | null {
  const { folder, name } = splitSavedZonePath(file);
  const connection = openSavedZones(folder);
  return connection && readPiece(connection, { name, id, at });
}

function readPiece({ sql }: Connection, { name, id, at }: PieceKey): Uint8Array | null {
  const row = sql("SELECT octets FROM pieces WHERE name = ? AND id = ? AND at = ?").get(
    name,
    id,
    at,
  );
  return (row?.["octets"] as Uint8Array | undefined) ?? null;
}

/** Whether the zone has timers, but records that the file has lost. */
export function hasDamagedPieces(file: string): boolean {
  try {
    const { id = 0, size = 0 } = findSavedZone(file) ?? {};
    for (let at = 0; at < size; ) {
      const piece = readSavedPiece(file, id, at);
      if (!piece?.length) return true;
      at += piece.length;
    }
    return false;
  } catch (error) {
    return isDamage(error);
  }
}

/** Lists the `file` of each zone that has expired before this UNIX time. Throws if the file cannot be read. */
export function listExpiredZones(folder: string, beforeMs: number): string[] {
  const select = openSavedZones(folder)?.sql("SELECT name FROM zones WHERE expiresAt < ?");
  return (select?.all(beforeMs) ?? []).map(({ name }) =>
    buildSavedZonePath(folder, name as string),
  );
}

/** Lists the `file` of each saved zone of the API. Throws if the file cannot be read. */
export function listSavedApiZones(folder: string): string[] {
  const rows = openSavedZones(folder)?.sql("SELECT name FROM zones WHERE name NOT LIKE '%.'").all();
  return (rows ?? []).map(({ name }) => buildSavedZonePath(folder, name as string));
}

/**
 * Writes zones of one folder in one transaction, which is durable if it has a version. Returns the
 * writes of timers whose version is not in the file (own-version). Throws errors of the disk.
 */
export function writeSavedZones<T extends ZoneWrite>(writes: readonly T[]): T[] {
  const isDurable = writes.some(({ version }) => version !== null);
  return changeSavedZones(splitSavedZonePath(writes[0]!.file).folder, isDurable, (connection) =>
    writes.filter((write) => !putZone(connection, write)),
  );
}

function putZone(connection: Connection, { file, timers, version }: ZoneWrite): boolean {
  const { sql } = connection;
  const { name } = splitSavedZonePath(file);
  const { serial, times, confirmedAt, expiresAt } = timers;
  const values = [times.refreshSecs, times.retrySecs, times.expireSecs, confirmedAt, expiresAt];
  if (version === null) {
    const update = sql(`UPDATE zones SET refreshSecs = ?, retrySecs = ?, expireSecs = ?,
      confirmedAt = ?, expiresAt = ? WHERE name = ? AND serial = ?`);
    return update.run(...values, name, serial).changes > 0;
  }

  const { id, wire } = version;
  // This also removes the pieces that an interrupted server has written ahead.
  sql("DELETE FROM pieces WHERE name = ? AND id <> ?").run(name, id);
  const from = wire.length > PIECE_SIZE ? measurePieces(connection, name, id) : 0;
  putPieces(connection, { name, id, at: from }, wire.subarray(from));
  const replace = sql("REPLACE INTO zones VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)");
  replace.run(name, id, wire.length, wire.length, serial, ...values);
  return true;
}

function measurePieces({ sql }: Connection, name: string, id: number): number {
  const select = sql("SELECT total(length(octets)) AS size FROM pieces WHERE name = ? AND id = ?");
  return select.get(name, id)!["size"] as number;
}

function putPieces({ sql }: Connection, { name, id, at }: PieceKey, octets: Uint8Array): void {
  for (let from = 0; from < octets.length; from += PIECE_SIZE) {
    const piece = octets.subarray(from, from + PIECE_SIZE);
    sql("REPLACE INTO pieces VALUES (?, ?, ?, ?)").run(name, id, at + from, piece);
  }
}

/**
 * Writes up to `count` further pieces of a version that is not the zone's yet, so that
 * `writeSavedZones` has less to do. Returns whether pieces are left. Throws errors of the disk.
 */
export function writePiecesAhead(file: string, { id, wire }: ZoneVersion, count: number): boolean {
  const { folder, name } = splitSavedZonePath(file);
  return changeSavedZones(folder, false, (connection) => {
    const at = measurePieces(connection, name, id);
    const end = at + count * PIECE_SIZE;
    putPieces(connection, { name, id, at }, wire.subarray(at, end));
    return end < wire.length;
  });
}

/** The condition for a piece that was written ahead, and whose version has not been saved. */
const IS_LOOSE = "id IS NOT (SELECT id FROM zones WHERE name = pieces.name)";

/**
 * Takes back `writePiecesAhead`. If such a version is saved after all, its pieces are written again.
 * Throws errors of the disk.
 */
export function removeLoosePieces(file: string): void {
  const { folder, name } = splitSavedZonePath(file);
  changeSavedZones(folder, false, ({ sql }) =>
    sql(`DELETE FROM pieces WHERE name = ? AND ${IS_LOOSE}`).run(name),
  );
}

/** Lists the `file` of each zone with loose pieces. Throws if the file cannot be read. */
export function listZonesWithLoosePieces(folder: string): string[] {
  const select = openSavedZones(folder)?.sql(
    `SELECT name FROM pieces WHERE at = 0 AND ${IS_LOOSE}`,
  );
  return (select?.all() ?? []).map(({ name }) => buildSavedZonePath(folder, name as string));
}

/**
 * Appends a difference durably. Returns false if the zone is not as `before` describes it
 * (own-version). Throws errors of the disk.
 */
export function appendSavedDifference(
  file: string,
  { id, size }: SavedSize,
  { serial, wire }: { readonly serial: number; readonly wire: Uint8Array },
): boolean {
  const { folder, name } = splitSavedZonePath(file);
  return changeSavedZones(folder, true, (connection) => {
    const { changes } = connection
      .sql("UPDATE zones SET size = ?, serial = ? WHERE name = ? AND id = ? AND size = ?")
      .run(size + wire.length, serial, name, id, size);
    if (changes > 0) putPieces(connection, { name, id, at: size }, wire);
    return changes > 0;
  });
}

/** Removes zones of one folder. Returns why that failed, or null. */
export function removeSavedZones(files: readonly string[]): string | null {
  if (files.length === 0) return null;
  const { folder } = splitSavedZonePath(files[0]!);
  if (!existsSync(join(folder, SAVED_ZONES_FILE))) return null;

  try {
    changeSavedZones(folder, true, ({ sql }) => {
      for (const { name } of files.map(splitSavedZonePath)) {
        sql("DELETE FROM zones WHERE name = ?").run(name);
        sql("DELETE FROM pieces WHERE name = ?").run(name);
      }
    });
    for (const file of files) unremoved.delete(file);
    return null;
  } catch (error) {
    for (const file of files) {
      const saved = peekSavedZone(file);
      if (saved !== null) unremoved.set(file, saved.id);
    }
    return reasonOf(error);
  }
}

// SPDX-License-Identifier: Apache-2.0
/**
 * Records which files were read for each zone or map. So after an edit, only the zones and maps
 * that use the file are visited, not all of them.
 *
 * Most files are named after their zone. That zone (the "namesake") is found from the file name, so
 * only other readers of a file are indexed. To save memory, the stamps of the zones of a start are
 * kept in columns (`StampRows`). A zone moves from there to a map when it is read again.
 */

import { zoneOfFile } from "../../state/config/folders.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { StampRows, type ZoneColumns } from "../compile/stamp-rows.ts";
import type { FileStamp } from "../compile/stamps.ts";

export interface FilesRead {
  /** Files of the last job for `id`; undefined before the first. */
  get(id: string): readonly FileStamp[] | undefined;
  set(id: string, files: readonly FileStamp[]): void;
  /** Makes room in the columns for the zones of the start, which are sorted by apex. */
  reserve(zones: readonly Zone[]): void;
  /** Like `set`, for zones that were reserved, and have not been read yet. */
  setColumns(columns: ZoneColumns): void;
  /** Forgets these zones or maps, and returns the files that were read for them. */
  forget(ids: readonly string[]): readonly FileStamp[];
  /** The ids of the zones or maps for which any of these files was read. */
  readersOf(files: Iterable<string>): readonly string[];
  all(): Iterable<readonly FileStamp[]>;
}

export function createFilesRead(): FilesRead {
  /** By id. A single file, as nearly all zones have, is stored without an array. */
  const files = new Map<string, FileStamp | readonly FileStamp[]>();
  /** The columns. A "row" here is the index of a zone in them, or -1, and no row of the store. */
  let rows = new StampRows();
  let zonesOfRows: readonly Zone[] = [];
  const readRow = (row: number): FileStamp | undefined => {
    const stamped = rows.at(row);
    return stamped && { file: zonesOfRows[row]!.file, ...stamped };
  };
  const get = (id: string): readonly FileStamp[] | undefined => {
    const stored = readRow(rows.rowOf(id)) ?? files.get(id);
    return stored && toStampList(stored);
  };

  /** The readers of each file, except its namesake. A single one is stored without a set. */
  const readers = new Map<string, string | Set<string>>();
  const addReader = (file: string, id: string): void => {
    if (namesakeOf(file) === id) return;
    const current = readers.get(file);
    if (current === undefined || current === id) readers.set(file, id);
    else if (typeof current === "string") readers.set(file, new Set([current, id]));
    else current.add(id);
  };
  const removeReader = (file: string, id: string): void => {
    const current = readers.get(file);
    if (current instanceof Set) current.delete(id);
    else if (current === id) readers.delete(file);
  };

  return {
    get,
    set(id, list) {
      for (const { file } of get(id) ?? []) removeReader(file, id);
      rows.clear(rows.rowOf(id));
      files.set(id, list.length === 1 ? list[0]! : list);
      for (const { file } of list) addReader(file, id);
    },
    reserve(zones) {
      rows = new StampRows(zones.map(apexOf));
      zonesOfRows = zones;
    },
    setColumns({ zones, stamps, endsLine }) {
      zones.forEach(({ apex, file }, i) => {
        rows.put(rows.rowOf(apex), stamps[i]!, endsLine[i]!);
        addReader(file, apex);
      });
    },
    forget(ids) {
      return ids.flatMap((id) => {
        const list = get(id) ?? [];
        for (const { file } of list) removeReader(file, id);
        rows.clear(rows.rowOf(id));
        files.delete(id);
        return list;
      });
    },
    readersOf(changed) {
      const ids = new Set<string>();
      for (const file of changed) {
        const namesake = namesakeOf(file);
        if (get(namesake)?.some((stamp) => stamp.file === file)) ids.add(namesake);
        const others = readers.get(file);
        if (typeof others === "string") ids.add(others);
        else for (const id of others ?? []) ids.add(id);
      }
      return [...ids];
    },
    *all() {
      for (const row of rows.rows()) yield [readRow(row)!];
      yield* files.values().map(toStampList);
    },
  };
}

/** For "zones/example.org.zone" it is "example.org.". No such zone need exist. */
const namesakeOf = (file: string): string => `${zoneOfFile(file)}.`;

const toStampList = (stored: FileStamp | readonly FileStamp[]): readonly FileStamp[] =>
  "file" in stored ? [stored] : stored;

// SPDX-License-Identifier: Apache-2.0
/**
 * The shared context of the loop (loop.ts) and its jobs: the core, the queue, the publisher and
 * callbacks to the thread. It also has the small helpers that all jobs use.
 */

import type { Fault } from "../../base/common/faults.ts";
import { type Publisher, releaseHold, takeHold } from "../../runtime/dataplane/publisher.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { Tracer } from "../../runtime/telemetry/tracer.ts";
import type { ReadyZone } from "../../serving/table/packed-zone.ts";
import { type FileBounds } from "../../state/config/file-bounds.ts";
import type { Compilers } from "../compile/compilers.ts";
import type { ZoneColumns } from "../compile/stamp-rows.ts";
import type { FileStamp } from "../compile/stamps.ts";
import type { ZoneInForce } from "../compile/zone-source.ts";
import type { ControlEvent } from "../core/event.ts";
import type { ControlCore } from "../core/state.ts";
import type { Bases } from "./bases.ts";
import type { FilesRead } from "./files-read.ts";
import type { Queue } from "./queue.ts";
import { type SignedTable, sourceInTable } from "./table-zones.ts";

/** The parts that the thread provides. */
export interface Surroundings {
  readonly publisher: Publisher;
  readonly log: Log;
  readonly now: () => number;
  /** Without it there is no store. */
  readonly stateFolder?: string;
  /** In a cluster: the revision in force. */
  readonly revision?: () => number | undefined;
  /** The files that this revision may read. */
  readonly bounds?: () => FileBounds | undefined;
  /** Whether a zone file that has lost most of its names is refused now (lost-names.ts). */
  readonly guardsNames?: () => boolean;
  /** Null if tracing is off. */
  readonly tracer?: () => Tracer | null;
  /** Called when the table or its plans have changed, so that they must be saved. */
  readonly onTableChanged: () => void;
  /**
   * Called when a job has read these files. `before` are those that the last job of the same zone
   * or map has read.
   */
  readonly onFiles: (files: readonly FileStamp[], before: readonly FileStamp[]) => void;
  /** The same for the zones of a start that are kept in columns (read-zones.ts). */
  readonly onColumns?: (columns: ZoneColumns) => void;
  /** Called when the changed files of a served zone were compiled. */
  readonly onEdited?: (zone: EditedZone) => void;
}

export interface EditedZone {
  /** Valid during the call only. */
  readonly before: ZoneInForce;
  readonly built: ReadyZone;
  readonly faults: Readonly<Record<"before" | "after", readonly Fault[]>>;
}

export interface LoopParts extends Surroundings {
  readonly core: ControlCore;
  readonly feed: (event: ControlEvent) => void;
  readonly queue: Queue;
  readonly bases: Bases;
  readonly compilers: Compilers;
  readonly table: SignedTable;
  /** Files that were read for each zone and map, for the watcher. */
  readonly filesRead: { readonly zones: FilesRead; readonly maps: FilesRead };
  readonly last: LastPublication;
}

/** Counters for the metrics and the status. */
export interface LastPublication {
  /** The number of publications that have changed the table. */
  publications: number;
  /** The octets that the latest of these has placed in the table. */
  placedOctets: number;
  /** The number of refused publications. */
  refused: number;
  /** The total of words that were written to the plans. */
  wordsWritten: number;
  /** The number of results for zones and maps, good or bad. */
  compilations: number;
}

export const isInCluster = (parts: Surroundings): boolean => parts.revision?.() !== undefined;

/** Has the zone read again, as if its file had changed. */
export function reloadZone({ feed, now }: LoopParts, apex: string): void {
  feed({ kind: "files-changed", now: now(), zones: [apex], maps: [] });
}

/** The served, unsigned zone that a job may build upon. Null if another version will replace it first. */
export function sourceInForce(parts: LoopParts, apex: string): ZoneInForce | null {
  if (parts.queue.works.get(apex)?.draft) return null;
  return sourceInTable(parts.publisher.image, parts.core, apex);
}

/** Runs a job in the pool that reads the table, and keeps the table's memory from being reused meanwhile. */
export function withHold<T>({ publisher }: LoopParts, job: () => Promise<T>): Promise<T> {
  const hold = takeHold(publisher);
  return job().finally(() => releaseHold(publisher, hold));
}

// SPDX-License-Identifier: Apache-2.0
/** What all sources and jobs of the loop work with. */

import type { Fault } from "../../base/common/faults.ts";
import { type Publisher, releaseHold, takeHold } from "../../runtime/dataplane/publisher.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { Tracer } from "../../runtime/telemetry/tracer.ts";
import type { ReadyZone } from "../../serving/table/packed-zone.ts";
import { type FileBounds } from "../../state/config/file-bounds.ts";
import type { Compilers } from "../compile/compilers.ts";
import type { FileStamp } from "../compile/zone.ts";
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
  /** Where the store and the journals of earlier versions are; without it there are none. */
  readonly stateFolder?: string;
  /** In a cluster: the revision in force. */
  readonly revision?: () => number | undefined;
  /** Which files that revision may read. */
  readonly bounds?: () => FileBounds | undefined;
  /** Null if tracing is off. */
  readonly tracer?: () => Tracer | null;
  /** Something of what a restart would serve is different. */
  readonly onTableChanged: () => void;
  /** A job has read these files; `before`: what the last job of the same zone or map has read. */
  readonly onFiles: (files: readonly FileStamp[], before: readonly FileStamp[]) => void;
  /** The changed files of a zone that is served were compiled. */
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

export interface LastPublication {
  publications: number;
  placedOctets: number;
  refused: number;
  wordsWritten: number;
  /** Results of zones and maps, good or bad. */
  compilations: number;
}

export function reloadZone({ feed, now }: LoopParts, apex: string): void {
  feed({ kind: "files-changed", now: now(), zones: [apex], maps: [] });
}

/** What a job may build upon: the served source, unless another version will replace it first. */
export function sourceInForce(parts: LoopParts, apex: string): ZoneInForce | null {
  if (parts.queue.works.get(apex)?.draft) return null;
  return sourceInTable(parts.publisher.image, parts.core, apex);
}

/** For a job in the pool that reads the table: its memory is not reused meanwhile. */
export function withHold<T>({ publisher }: LoopParts, job: () => Promise<T>): Promise<T> {
  const hold = takeHold(publisher);
  return job().finally(() => releaseHold(publisher, hold));
}

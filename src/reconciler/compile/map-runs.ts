// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the jobs that compile maps (map.ts), for compilers.ts. A map has one job at a time: a later
 * one aborts it.
 */

import { hash } from "node:crypto";
import { estimateMap } from "../../base/system/budget/estimates.ts";
import { sizeOf } from "../../base/system/file.ts";
import { readFileStamp } from "../../base/system/file-stamp.ts";
import { isQuickMap } from "./folded-file.ts";
import { compilerFault } from "./job-faults.ts";
import type { MapJob, MapResult } from "./map.ts";
import { growPool, type Pools, type Task } from "./pool.ts";
import type { FileStamp } from "./stamps.ts";

export interface MapState {
  readonly pools: Pools;
  readonly jobMs: number;
  /** The running job of each map, by id. */
  readonly maps: Map<string, AbortController>;
}

export async function runMap(
  { pools, maps, jobMs }: MapState,
  job: MapJob,
): Promise<MapResult | null> {
  const { id } = job.map;
  maps.get(id)?.abort();
  const abort = new AbortController();
  maps.set(id, abort);

  // The timer starts before the job does, so it includes time for the jobs ahead in the queue.
  const timer = setTimeout(() => abort.abort(), 3 * jobMs);
  // All changes of steering wait for the map, so it is urgent.
  const task = { isUrgent: true, signal: abort.signal };
  // With `keeps`, the job saves each good list as the fallback for a later bad one (lists.ts).
  const compiling = compileMap(pools, { ...job, keeps: true }, task);
  const result = await compiling.catch((error: Error) => {
    const faults = [compilerFault(id, error)];
    const files = stampMapFiles(job);
    return { id, built: null, regions: [], latencies: [], faults, files, networkCount: 0 };
  });

  clearTimeout(timer);
  const isStillWanted = maps.get(id) === abort;
  if (!isStillWanted) return null;
  maps.delete(id);
  return result;
}

/** Compiles a map that is not going to be served, so it replaces no job and saves no list. */
export function tryMap({ pools }: MapState, job: MapJob, signal: AbortSignal): Promise<MapResult> {
  return compileMap(pools, job, { isUrgent: false, signal });
}

/** A small map is compiled in this thread, which is quicker than starting another. */
async function compileMap(
  pools: Pools,
  job: MapJob,
  task: Pick<Task, "isUrgent" | "signal">,
): Promise<MapResult> {
  if (isQuickMap(job.map)) return (await import("./map.ts")).compileMap(job);

  return pools.run({ ...describeMap(job), ...task }, (pool, { signal }) => {
    growPool(pool);
    return pool.run(job, { name: "map", signal });
  });
}

/** Describes the job for the memory budget, which tells versions of the map apart by `input`. */
function describeMap(job: MapJob): Task {
  const files = stampMapFiles(job);
  const input = hash("sha1", JSON.stringify([job.map, files]));
  const size = files.reduce((sum, { file }) => sum + sizeOf(file), 0);
  const name = { kind: "the build of the map", subject: job.map.id, input };
  return { name, need: estimateMap(size) };
}

function stampMapFiles({ map }: MapJob): FileStamp[] {
  const { cityFile, countryFile, asnFile } = map;
  const { latencyFile = "", resolverFile = "", feedFiles = [] } = map;
  const files = [cityFile, countryFile, asnFile, latencyFile, resolverFile, ...feedFiles];
  return files.filter(Boolean).map((file) => ({ file, stamp: readFileStamp(file) }));
}

// SPDX-License-Identifier: Apache-2.0
/**
 * What a next revision would do to the changes in the store. Zone files are read in a thread of their
 * own, and only those of zones that have such changes.
 */
import { setImmediate as turn } from "node:timers/promises";
import { reasonOf } from "../../../base/reason.ts";
import type { Overrides, OverridesJob } from "../../../compile/overrides.ts";
import { createPool } from "../../../compile/pool.ts";
import type { Host } from "../../../host/service.ts";
import { zoneAt } from "../../../resource/changes.ts";
import type { ClusterReply, PreviewDocument } from "../../../revision/documents.ts";
import { SHARED_CONFIG_NAME, type Tree, type TreeChanges } from "../../../revision/revision.ts";
import { RRSET_KEYS, zoneScope } from "../../../store/zone-rows.ts";
import { changedZones, nextConfigOf } from "./changed-zones.ts";

const NOTHING: PreviewDocument = { overridden: [], broken: [], missing: [] };
/** Lines of one list; of more the number is given. */
const LINES_MAX = 1000;

export async function preview(host: Host, changes: TreeChanges): Promise<ClusterReply> {
  if (!host.data.node.cluster) return { kind: "unreachable", detail: "this server has no cluster" };
  try {
    host.store.poll();
    const isEmpty = host.store.head().version === 0;
    return { kind: "answer", value: isEmpty ? NOTHING : await effectsOf(host, changes) };
  } catch (error) {
    return { kind: "refused", detail: reasonOf(error) };
  }
}

/** The changes by API that would not fit these files. Zone files are not read: they break none. */
export async function brokenBy(host: Host, tree: Tree): Promise<readonly string[]> {
  host.store.poll();
  if (host.store.head().version === 0) return [];
  const { next, missing } = await nextConfigOf(host, { changes: tree, isWhole: true });
  // The cluster refuses a file that was not sent, and each server one with errors.
  if (next === null || missing.length > 0) return [];
  return firstOf((await host.services.previewRevision(next)).broken);
}

async function effectsOf(host: Host, changes: TreeChanges): Promise<PreviewDocument> {
  const { stateFolder, store, services } = host;
  const read = changes.has(SHARED_CONFIG_NAME) ? await nextConfigOf(host, { changes }) : null;
  if (read?.missing.length) return { ...NOTHING, missing: read.missing };
  if (read?.next === null) throw new Error("the new configuration has errors");
  const next = read?.next ?? null;
  await turn();
  const changed = changedZones(host, changes, next).filter(
    ({ apex }) =>
      store.reader.list(zoneScope(apex), RRSET_KEYS, { after: "", limit: 1 }).length > 0,
  );
  const zones = changed.flatMap(({ apex, path }) => (path === null ? [] : { apex, path }));
  const records = await inThread(host, { stateFolder, changes, zones });
  if (records.missing.length > 0) return { ...NOTHING, missing: records.missing };
  const after = next && host.storedZones.preview(next.state).state;
  const removed = changed
    .filter(({ apex, path }) => path === null && !(after && zoneAt(after, apex)?.isFromApi))
    .map(({ apex }) => `all changed records of ${apex}, which has no file any more`);
  const { overridden, broken } = next === null ? NOTHING : await services.previewRevision(next);
  return {
    overridden: firstOf([...removed, ...overridden, ...records.lines]),
    broken: firstOf(broken),
    missing: [],
  };
}

async function inThread({ entries }: Host, job: OverridesJob): Promise<Overrides> {
  if (job.zones.length === 0) return { lines: [], missing: [] };
  const pool = createPool(entries.compiler);
  return pool.run(job, { name: "overrides" }).finally(() => pool.destroy());
}

function firstOf(lines: readonly string[]): readonly string[] {
  const rest = lines.length - LINES_MAX;
  return rest > 0 ? [...lines.slice(0, LINES_MAX), `and ${rest} more`] : lines;
}

// SPDX-License-Identifier: Apache-2.0
/**
 * What a next revision would do to zones, and to the changes in the store. Zone files are read in a thread of their
 * own, and only those of zones that have such changes.
 */
import { setImmediate as turn } from "node:timers/promises";
import { reasonOf } from "../../../base/reason.ts";
import type { Overrides, OverridesJob } from "../../../compile/overrides.ts";
import { createPool } from "../../../compile/pool.ts";
import { reviewFiles } from "../../../host/review-files.ts";
import type { Host, NextRevision } from "../../../host/service.ts";
import { zoneAt } from "../../../resource/changes.ts";
import { endedZones } from "../../../review/zones.ts";
import type {
  ClusterDocument,
  ClusterQuestion,
  ClusterReply,
  PreviewDocument,
} from "../../../revision/documents.ts";
import { SHARED_CONFIG_NAME, type Tree, type TreeChanges } from "../../../revision/revision.ts";
import { RRSET_KEYS, zoneScope } from "../../../store/zone-rows.ts";
import { changedZones, nextConfigOf } from "./changed-zones.ts";

interface Previewer extends Host {
  ask(question: ClusterQuestion): Promise<ClusterReply>;
}

const NOTHING: PreviewDocument = { overridden: [], broken: [], missing: [] };
/** Lines of one list; of more the number is given. */
const LINES_MAX = 1000;

export async function preview(host: Previewer, changes: TreeChanges): Promise<ClusterReply> {
  if (!host.data.node.cluster) return { kind: "unreachable", detail: "this server has no cluster" };
  try {
    host.store.poll();
    const isEmpty = host.store.head().version === 0 && !changes.has(SHARED_CONFIG_NAME);
    return { kind: "answer", value: isEmpty ? NOTHING : await effectsOf(host, changes) };
  } catch (error) {
    return { kind: "refused", detail: reasonOf(error) };
  }
}

/** The changes by API that would not fit these files. Zone files are not read: they break none. */
export async function brokenBy(host: Previewer, tree: Tree): Promise<readonly string[]> {
  host.store.poll();
  if (host.store.head().version === 0 && !requiresForce(host)) return [];
  const { next, missing } = await nextConfigOf(host, { changes: tree, isWhole: true });
  // The cluster refuses a file that was not sent, and each server one with errors.
  if (next === null || missing.length > 0) return [];
  const harms = requiresForce(host) ? await harmsOf(host, next) : [];
  return firstOf([...harms, ...(await host.services.previewRevision(next)).broken]);
}

const requiresForce = ({ configuration }: Host): boolean =>
  configuration.state.loaded.node.requireForce === true;

/** Before the first revision each server has files of its own, and all of them are replaced. */
async function harmsOf(host: Previewer, { state }: NextRevision): Promise<readonly string[]> {
  const { loaded } = host.configuration.state;
  const own = reviewFiles(host, loaded.state, state);
  const fleet = loaded.revision === undefined ? await host.ask({ kind: "fleet" }) : null;
  const members = fleet?.kind === "answer" ? (fleet.value as ClusterDocument).members : [];
  const isLost = (apex: string) => !zoneAt(state, apex) && !zoneAt(loaded.state, apex);
  const others = members.flatMap(({ name, report }) =>
    endedZones(report?.ownZones?.filter(isLost) ?? []).map((line) => `${line} by ${name}`),
  );
  return [...own, ...others];
}

async function effectsOf(host: Previewer, changes: TreeChanges): Promise<PreviewDocument> {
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
  const harms = next === null ? [] : await harmsOf(host, next);
  return {
    overridden: firstOf([...removed, ...overridden, ...records.lines]),
    broken: firstOf([...(requiresForce(host) ? harms : []), ...broken]),
    ...(harms.length > 0 && !requiresForce(host) && { harms: firstOf(harms) }),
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

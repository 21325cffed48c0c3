// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the two states that the review of a revision compares (preview.ts): the server before and
 * after it. Neither is the files alone, because the API adds zones, settings and steered names.
 */
import { withChanges } from "../../../base/common/sorted-list.ts";
import type { NextConfig } from "../../../reconciler/compile/revision-files.ts";
import type { Host } from "../../../reconciler/service-host/service.ts";
import type { ClusterQuestion, ClusterReply } from "../../../state/revision/documents.ts";
import type { TreeChanges } from "../../../state/revision/revision.ts";
import { apexOf, diffZones, findZoneByApex } from "../../../steering/resource/changes.ts";
import { sameNames } from "../../../steering/resource/steered-names.ts";
import type { DesiredState } from "../../../steering/resource/types.ts";
import { listChangedZones } from "./changed-zones.ts";

export interface Previewer extends Host {
  ask(question: ClusterQuestion): Promise<ClusterReply>;
}

/**
 * The `state` of the files, with the zones that the API has added or deleted. `ended` lists the
 * zones of the API that end, because they were taken out of an export.
 */
export type WithApi = ReturnType<Host["storedZones"]["preview"]>;
export type States = readonly [before: DesiredState, after: DesiredState];
export type Comparison = ReturnType<typeof compareStates>;

/**
 * Compares the server before and after the revision. `files` is the configuration in force, and
 * `next` the new one. `mergedSteering` has both with the pools and policies of the API, if a
 * service has merged them. In the result, `next`, `stored`, `withApi` and `steering` are null if
 * the new configuration was not read.
 */
export function compareStates(
  host: Host,
  changes: TreeChanges,
  files: DesiredState,
  next: NextConfig | null,
  mergedSteering: States | undefined,
) {
  const changed = listChangedZones(host, changes, next);
  // `stored.state`, also called `withApi`, is the new configuration with the zones that the API has
  // added or deleted.
  const stored = next && host.storedZones.preview(next.state);
  const withApi = stored?.state ?? null;
  // The two states whose pools, policies and steered names are compared.
  const steering: States | null =
    withApi && (mergedSteering ?? [host.storedZones.preview(files).state, withApi]);

  // Compare all zones that are served, before and after.
  const before = host.loop.core.desired;
  const after = stored ? addApiZones(host, stored, mergedSteering?.[1]) : before;
  const zoneDifferences = diffZones(before, after);
  // The zones whose steered names change. `put` lists the zones that are new or changed.
  const resteered = zoneDifferences.put.filter(
    ({ apex, steered }) => !sameNames(findZoneByApex(before, apex)?.steered ?? [], steered),
  );

  const states = { next, stored, withApi, steering, before, after };
  return { ...states, changed, zoneDifferences, resteered };
}

/**
 * Returns all zones that would be served: it applies the changes of the files to the zones that are
 * served now. So the zones that no file names remain. `withApiSteering` has zones with the steered
 * names of the API, which replace those of the files.
 */
function addApiZones(
  host: Host,
  { state: files, ended }: WithApi,
  withApiSteering?: DesiredState,
): DesiredState {
  const removed = [...diffZones(host.configuration.state.loaded.state, files).removed, ...ended];
  const endedApexes = new Set(ended);
  const put = [...files.zones, ...(withApiSteering?.zones ?? [])].filter(
    ({ apex }) => !endedApexes.has(apex),
  );

  return { ...files, zones: withChanges(host.loop.core.desired.zones, { removed, put }, apexOf) };
}

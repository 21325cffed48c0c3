// SPDX-License-Identifier: Apache-2.0
/**
 * Implements `azimuth source try`: queries one source once from this machine, without a server, and
 * returns the endpoints that it would yield.
 */
import { resolve } from "node:path";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { sources } from "../../runtime/sources/index.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { loadConfig } from "../../state/config/load.ts";
import { removeRefusedAddresses } from "../../steering/discovery/addresses.ts";
import { buildSourceMembers } from "../../steering/discovery/members.ts";
import type { SourceReport } from "../../steering/discovery/watch.ts";
import { findResource } from "../../steering/resource/changes.ts";
import { compareByCodeUnits } from "../../steering/resource/decode/decode-rows.ts";
import type { Endpoint } from "../../steering/resource/types.ts";
import { createWatcher } from "./thread.ts";

export interface Tried {
  readonly endpoints: readonly Endpoint[];
  readonly warnings: readonly string[];
}

const WAIT_MS = 60_000;

export async function trySource(config: string, id: string): Promise<Tried | Refusal> {
  const options = { defaultCountryFile: defaultCountryFile(), anywhere: true };
  const { value, faults } = loadConfig(resolve(config), options);
  if (value === null) return { error: `${config} has errors`, faults };

  const { state, node } = value;
  const source = findResource(state.sources ?? [], id);
  if (source === undefined) return { error: `${config} has no source ${id}` };

  const firstReport = Promise.withResolvers<Pick<SourceReport, "put" | "failure" | "facts">>();
  const timer = setTimeout(firstReport.resolve, WAIT_MS, {
    put: [],
    failure: "it does not answer",
  });
  const watcher = createWatcher(sources, ([report]) => {
    if (report!.isWhole || report!.failure !== null) firstReport.resolve(report!);
  });
  watcher.order({ start: [[id, source.lookup, { resolvers: node.resolvers ?? [] }]], stop: [] });
  const { put, failure, facts } = await firstReport.promise;
  clearTimeout(timer);
  watcher.order({ start: [], stop: [id] });
  if (failure !== null) return { error: `source ${id} fails: ${failure}` };

  const targets = new Map(put.map((target) => [target.id, target]));
  const allowed = removeRefusedAddresses({ targets }, state.allowAddresses);
  const { endpoints, leftOut, idle } = buildSourceMembers(source, allowed, state.pops);
  const refused = (allowed.refusals ?? []).map(
    (refusal) => `${refusal}, and not in allowAddresses`,
  );
  const unready =
    idle === 0 ? [] : `targets that are not shown, because they are starting or gone: ${idle}`;
  return {
    endpoints: endpoints.toSorted((a, b) => compareByCodeUnits(a.id, b.id)),
    warnings: [facts?.warning ?? [], refused, leftOut, unready].flat(),
  };
}

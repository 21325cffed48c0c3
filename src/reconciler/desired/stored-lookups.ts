// SPDX-License-Identifier: Apache-2.0
/**
 * Reads from the store what a server has last looked up for host names and discovery sources. This
 * is for commands that do not use the network.
 */
import { type Fault, fault } from "../../base/common/faults.ts";
import { remembered } from "../../base/common/remembered.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { readLookups } from "../../state/store/lookup-rows.ts";
import { openStoreReader } from "../../state/store/reader.ts";
import { lookupKey, lookupKeyToText } from "../../steering/discovery/lookups.ts";
import { expandPools } from "../../steering/discovery/pools.ts";
import type { FindLookup } from "../../steering/discovery/types.ts";
import type { PlainState } from "../../steering/resource/types.ts";
import { createLimiter } from "./outside-limits.ts";

/** The most lookups that the warning names. */
const NAMED_MAX = 5;

/**
 * Returns a finder that reads the rows at its first call. If the store cannot be read, it finds
 * nothing.
 */
export function createStoredLookupFinder(stateFolder: string): FindLookup {
  let find: FindLookup | undefined;
  const read = (): FindLookup => {
    const reader = openStoreReader(stateFolder);
    try {
      return reader.consistently(() => readLookups(reader)).find;
    } catch {
      return () => null;
    } finally {
      reader.close();
    }
  };
  return (lookup) => (find ??= read())(lookup);
}

/**
 * Returns the state with the discovered and looked-up endpoints, and a warning if some lookups have
 * no stored result.
 */
export function addStoredLookups(
  file: string,
  state: PlainState,
  node: NodeConfig,
  stateFolder: string,
): { readonly state: PlainState; readonly faults: readonly Fault[] } {
  const find = createStoredLookupFinder(stateFolder);
  const unknown = new Set<string>();
  const expanded = expandPools(state, (lookup) => {
    const result = find(lookup);
    if (result === null && !isOnlyProbed(state, lookup))
      unknown.add(lookupKeyToText(lookupKey(lookup)));
    return result;
  });

  const limited = createLimiter()(expanded, node.signing).state;
  if (unknown.size === 0) return { state: limited, faults: [] };

  const more = unknown.size > NAMED_MAX ? ` and ${unknown.size - NAMED_MAX} more` : "";
  const named = [...unknown].slice(0, NAMED_MAX).join(", ");
  const detail = `no server has stored a lookup result in ${stateFolder} for ${named}${more}, so this command does not know their endpoints`;
  return {
    state: limited,
    faults: [fault("CONFIG_NOT_LOOKED_UP", { file, line: 0, column: 0 }, detail)],
  };
}

/** Returns the warnings about missing lookups, for reports that have no list of faults. */
export function pickLookupWarnings(faults: readonly Fault[]): { readonly warnings?: string[] } {
  const missing = faults.filter(({ key }) => key === "CONFIG_NOT_LOOKED_UP");
  return missing.length === 0
    ? {}
    : { warnings: [...new Set(missing.map(({ detail }) => detail))] };
}

/** Whether the name is only a CNAME target, whose addresses are needed for probes but not for answers. */
function isOnlyProbed(state: PlainState, lookup: Parameters<FindLookup>[0]): boolean {
  return lookup.kind === "host" && listMereTargets(state).has(lookup.name);
}

/** The CNAME targets of endpoints that are not also the host name of an endpoint. */
const listMereTargets = remembered((state: PlainState): ReadonlySet<string | null> => {
  const allEndpoints = state.pools.flatMap(({ endpoints }) => endpoints);
  const hosts = new Set(allEndpoints.map(({ host }) => host));
  return new Set(allEndpoints.map(({ target }) => target).filter((target) => !hosts.has(target!)));
});

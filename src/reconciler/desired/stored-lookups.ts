// SPDX-License-Identifier: Apache-2.0
/** What a server has last found for host names and sources, for commands that ask no network. */
import { type Fault, fault } from "../../base/common/faults.ts";
import { signingOf } from "../../state/config/node/section.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { readLookups } from "../../state/store/lookup-rows.ts";
import { openStoreReader } from "../../state/store/reader.ts";
import { lookupKey, lookupText } from "../../steering/discovery/lookups.ts";
import { expandPools } from "../../steering/discovery/pools.ts";
import type { FindLookup } from "../../steering/discovery/types.ts";
import type { PlainState } from "../../steering/resource/types.ts";
import { createLimiter } from "./outside-limits.ts";

const NAMED_MAX = 5;

/** Reads the rows at the first call. A store that cannot be read has none. */
export function storedLookups(stateFolder: string): FindLookup {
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

/** The state with the endpoints from outside, and a warning if some are not known. */
export function withLookups(
  file: string,
  state: PlainState,
  node: NodeConfig,
  stateFolder: string,
): { readonly state: PlainState; readonly faults: readonly Fault[] } {
  const find = storedLookups(stateFolder);
  const unknown = new Set<string>();
  const expanded = expandPools(state, (lookup) => {
    const found = find(lookup);
    // A CNAME is answered without its addresses.
    if (found === null && !isOnlyProbed(state, lookup)) unknown.add(lookupText(lookupKey(lookup)));
    return found;
  });
  const limited = createLimiter()(expanded, signingOf(node)).state;
  if (unknown.size === 0) return { state: limited, faults: [] };
  const more = unknown.size > NAMED_MAX ? ` and ${unknown.size - NAMED_MAX} more` : "";
  const detail = `no server has stored a lookup result in ${stateFolder} for ${[...unknown].slice(0, NAMED_MAX).join(", ")}${more}, so this command does not know their endpoints`;
  return {
    state: limited,
    faults: [fault("CONFIG_NOT_LOOKED_UP", { file, line: 0, column: 0 }, detail)],
  };
}

/** For reports that have no findings. */
export function lookupWarnings(faults: readonly Fault[]): { readonly warnings?: string[] } {
  const own = faults.filter(({ key }) => key === "CONFIG_NOT_LOOKED_UP");
  return own.length === 0 ? {} : { warnings: [...new Set(own.map(({ detail }) => detail))] };
}

const targetNames = new WeakMap<PlainState, ReadonlySet<string | null>>();

function isOnlyProbed(state: PlainState, lookup: Parameters<FindLookup>[0]): boolean {
  if (lookup.kind !== "host") return false;
  if (!targetNames.has(state)) {
    const all = state.pools.flatMap(({ endpoints }) => endpoints);
    const hosts = new Set(all.map(({ host }) => host));
    targetNames.set(
      state,
      new Set(all.map(({ target }) => target).filter((one) => !hosts.has(one!))),
    );
  }
  return targetNames.get(state)!.has(lookup.name);
}

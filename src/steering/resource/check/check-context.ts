// SPDX-License-Identifier: Apache-2.0
/**
 * The context that all checks of the configuration share: the decoded state with its indices, the
 * lookup of positions in the text, and the list of *findings* (errors and warnings).
 *
 * The indices are built once for each list. Policies are found by binary search, since a large operator has ten
 * thousand of them, and each change gives a new list.
 */

import { type Fault, type FaultKey, fault } from "../../../base/common/faults.ts";
import { indexById, remembered } from "../../../base/common/remembered.ts";
import { createPolicyFinder, type PolicyFinder } from "../changes.ts";
import type { Decoded } from "../decode/decode.ts";
import { type Path, type PlaceOf, pathText } from "../place.ts";
import type { SectionName } from "../schema/schema.ts";
import { suggestionText } from "../suggest.ts";
import type { Endpoint, GeoMap, Pool } from "../types.ts";

type KnownIds = Pick<ReadonlySet<string>, "has"> & Iterable<string>;

export interface CheckContext {
  readonly decoded: Decoded;
  /** The document as written, to distinguish short forms from long ones. */
  readonly raw: unknown;
  /** Gives the file, line and column of a path in the document. */
  readonly placeOf: PlaceOf;
  /**
   * Valid targets of references. Broken resources (those that could not be decoded) are included,
   * to avoid follow-up faults.
   */
  readonly ids: Readonly<Record<SectionName, KnownIds>>;
  readonly pools: ReadonlyMap<string, Pool>;
  readonly maps: ReadonlyMap<string, GeoMap>;
  readonly policies: PolicyFinder;
  /**
   * Caches, by policy, its endpoints with their full ids. Null if they cannot be checked; see
   * `check-steers.ts`.
   */
  readonly endpoints: Map<string, readonly (readonly [string, Endpoint])[] | null>;
  /**
   * Caches, by policy and record type, the location of a row of `match` that has no address of that
   * type; null if there is no such row.
   */
  readonly rowsWithout: Map<string, string | null>;
  /** Findings are added here. */
  readonly faults: Fault[];
}

export function createCheckContext(decoded: Decoded, raw: unknown, placeOf: PlaceOf): CheckContext {
  const { state, broken } = decoded;
  const policies = createPolicyFinder(state.policies);
  const ids = {
    pops: collectIds(state.pops, broken.pops),
    probes: collectIds(state.probes, broken.probes),
    loads: collectIds(state.loads ?? [], broken.loads),
    sources: collectIds(state.sources ?? [], broken.sources),
    pools: collectIds(state.pools, broken.pools),
    maps: collectIds(state.maps, broken.maps),
    /**
     * The set of all ids is built only if it is iterated, to suggest a name for a wrong reference.
     */
    policies: {
      has: (id: string) => broken.policies.has(id) || policies.get(id) !== undefined,
      [Symbol.iterator]: () => collectIds(state.policies, broken.policies).values(),
    },
    keys: collectIds(state.keys, broken.keys),
    remotes: collectIds(state.remotes, broken.remotes),
    signing: collectIds(state.signing ?? [], broken.signing),
    zones: new Set<string>(),
    catalogs: new Set<string>(),
  };
  return {
    decoded,
    raw,
    placeOf,
    ids,
    pools: indexById(state.pools),
    maps: indexById(state.maps),
    policies,
    endpoints: new Map(),
    rowsWithout: new Map(),
    faults: [],
  };
}

/** Cached by the identity of the list. */
const listIds = remembered((rows: readonly { id: string }[]) => new Set(rows.map(({ id }) => id)));

function collectIds(
  rows: readonly { id: string }[],
  broken: ReadonlySet<string>,
): ReadonlySet<string> {
  return broken.size === 0 ? listIds(rows) : new Set([...listIds(rows), ...broken]);
}

/** Adds a finding at the value of `path`. */
export function addFinding(context: CheckContext, key: FaultKey, path: Path, detail: string): void {
  context.faults.push(fault(key, context.placeOf(path), detail));
}

/** Adds a finding at the last key of `path`. */
export function addFindingAtKey(
  context: CheckContext,
  key: FaultKey,
  path: Path,
  detail: string,
): void {
  context.faults.push(fault(key, context.placeOf(path, "key"), detail));
}

/** What messages call one row of each section. */
export const WORDS: Readonly<Record<SectionName, string>> = {
  pops: "POP",
  probes: "probe",
  loads: "load",
  sources: "source",
  pools: "pool",
  maps: "map",
  policies: "policy",
  keys: "key",
  remotes: "remote",
  zones: "zone",
  signing: "signing policy",
  catalogs: "catalog",
};

/** Returns whether `id` exists in `section`. If not, it adds a finding at `path`. */
export function checkReference(
  context: CheckContext,
  section: SectionName,
  id: string,
  path: Path,
): boolean {
  const known = context.ids[section];
  if (known.has(id)) return true;

  // The operator may have named a policy where a pool is expected, without the prefix `policy:`.
  const isPolicy = section === "pools" && context.ids.policies.has(id);
  const suggestion = isPolicy ? `; did you mean policy:${id}?` : suggestionText(id, known);
  const detail = `${pathText(path)}: there is no ${WORDS[section]} ${JSON.stringify(id)}${suggestion}`;
  addFinding(context, "CONFIG_REFERENCE", path, detail);
  return false;
}

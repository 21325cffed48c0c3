// SPDX-License-Identifier: Apache-2.0
/**
 * Shared by all checks: the state with its indices, the lookup of places in the text, the list of
 * findings.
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
  readonly placeOf: PlaceOf;
  /** Valid targets of references. Broken resources are included, to avoid follow-up faults. */
  readonly ids: Readonly<Record<SectionName, KnownIds>>;
  readonly pools: ReadonlyMap<string, Pool>;
  readonly maps: ReadonlyMap<string, GeoMap>;
  readonly policies: PolicyFinder;
  /** Endpoints of policies that were asked for already; see `check-policies.ts`. */
  readonly endpoints: Map<string, readonly (readonly [string, Endpoint])[] | null>;
  /** Rows without an address of a type, by policy and type; null: there is none. */
  readonly rowsWithout: Map<string, string | null>;
  /** Findings are added here. */
  readonly faults: Fault[];
}

export function createContext(decoded: Decoded, raw: unknown, placeOf: PlaceOf): CheckContext {
  const { state, broken } = decoded;
  const policies = createPolicyFinder(state.policies);
  const ids = {
    pops: idsOf(state.pops, broken.pops),
    probes: idsOf(state.probes, broken.probes),
    loads: idsOf(state.loads ?? [], broken.loads),
    sources: idsOf(state.sources ?? [], broken.sources),
    pools: idsOf(state.pools, broken.pools),
    maps: idsOf(state.maps, broken.maps),
    policies: {
      has: (id: string) => broken.policies.has(id) || policies.get(id) !== undefined,
      [Symbol.iterator]: () => idsOf(state.policies, broken.policies).values(),
    },
    keys: idsOf(state.keys, broken.keys),
    remotes: idsOf(state.remotes, broken.remotes),
    signing: idsOf(state.signing ?? [], broken.signing),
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

const listIds = remembered((rows: readonly { id: string }[]) => new Set(rows.map(({ id }) => id)));

function idsOf(rows: readonly { id: string }[], broken: ReadonlySet<string>): ReadonlySet<string> {
  return broken.size === 0 ? listIds(rows) : new Set([...listIds(rows), ...broken]);
}

/** Adds a finding at the value of `path`. */
export function add(context: CheckContext, key: FaultKey, path: Path, detail: string): void {
  context.faults.push(fault(key, context.placeOf(path), detail));
}

/** Adds a finding at the last key of `path`. */
export function addAtKey(context: CheckContext, key: FaultKey, path: Path, detail: string): void {
  context.faults.push(fault(key, context.placeOf(path, "key"), detail));
}

/** Sections by what one of their rows is called. */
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

/** Whether `id` exists in `section`; if not, a finding at `path`. */
export function refer(
  context: CheckContext,
  section: SectionName,
  id: string,
  path: Path,
): boolean {
  const known = context.ids[section];
  if (known.has(id)) return true;
  const isPolicy = section === "pools" && context.ids.policies.has(id);
  const meant = isPolicy ? `; did you mean policy:${id}?` : suggestionText(id, known);
  const detail = `${pathText(path)}: there is no ${WORDS[section]} ${JSON.stringify(id)}${meant}`;
  add(context, "CONFIG_REFERENCE", path, detail);
  return false;
}

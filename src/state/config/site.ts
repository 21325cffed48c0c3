// SPDX-License-Identifier: Apache-2.0
/**
 * Copies the location of this server (`node.location`) into the policies with `client: site`, which
 * steer by the server's location and not by the client's.
 *
 * The location is stored in the policies so that it shares their life cycle: a saved table keeps
 * it, and a reload with another location makes new plans, like any other change of a policy.
 */
import { type Fault, fault } from "../../base/common/faults.ts";
import { placeOfPop } from "../../steering/geo/places.ts";
import { createPolicyFilter } from "../../steering/resource/changes.ts";
import type { Decoded } from "../../steering/resource/decode/decode.ts";
import { locationRefusal } from "../../steering/resource/location.ts";
import type { PlaceOf } from "../../steering/resource/place.ts";
import { suggestionText } from "../../steering/resource/suggest.ts";
import type { PlainState, Pop, ServerPlace } from "../../steering/resource/types.ts";
import type { NodeConfig } from "./node.ts";

const listSitePolicies = createPolicyFilter(({ client }) => client === "site");

/**
 * Returns the state with the server's location in its site policies. Adds a fault if the location
 * is invalid, or is needed and missing.
 */
export function applyServerLocation(
  { state, broken }: Pick<Decoded, "state" | "broken">,
  { location = null, cluster = null }: Pick<NodeConfig, "location" | "cluster">,
  placeOf: PlaceOf,
  faults: Fault[],
): PlainState {
  const sitePolicies = listSitePolicies(state.policies);
  if (location === null) {
    for (const { id } of sitePolicies) {
      const detail = `policy ${id}: client: site needs node.location, the place of this server, such as EU/DE or the id of a POP`;
      faults.push(fault("CONFIG_KEY_MISSING", placeOf(["policies", id, "client"]), detail));
    }
    return state;
  }

  // The location is a POP whose own errors are already reported.
  if (broken.pops.has(location)) return state;
  // The location may be a POP of the cluster, which is unknown until the server has joined.
  if (cluster !== null && sitePolicies.length === 0) return state;

  const place = resolveServerPlace(location, state.pops);
  if (typeof place !== "string")
    return sitePolicies.length === 0 ? state : withServerSite(state, place);
  faults.push(fault("CONFIG_LOCATION", placeOf(["node", "location"]), place));
  return state;
}

export function withServerSite(state: PlainState, site: ServerPlace): PlainState {
  const policies = state.policies.map((policy) =>
    policy.client === "site" ? { ...policy, site } : policy,
  );
  return { ...state, policies };
}

/** Resolves the id of a POP, or a location path. A returned string is an error message. */
export function resolveServerPlace(location: string, pops: readonly Pop[]): ServerPlace | string {
  const pop = pops.find(({ id }) => id === location);
  if (pop !== undefined) {
    const { location: path, point } = placeOfPop(pop);
    return { location: path, ...point };
  }

  const refusal = locationRefusal(location);
  if (refusal === null) return { location, latitude: null, longitude: null };
  const ids = pops.map(({ id }) => id);
  const suggestion = suggestionText(location, ids);
  return `${location} is neither a POP nor a location${suggestion === "" ? `: ${refusal}` : suggestion}`;
}

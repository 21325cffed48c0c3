// SPDX-License-Identifier: Apache-2.0
/**
 * Tells the policies with `client: site` where this server is (`node.location`).
 *
 * The place is written into the policies, because it has to come and go with them: a saved table
 * keeps it, and a reload with another place makes new plans like any other change of a policy.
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

/** A server without a location is refused by policies that need one. */
export function placeSite(
  { state, broken }: Pick<Decoded, "state" | "broken">,
  { location = null, cluster = null }: Pick<NodeConfig, "location" | "cluster">,
  placeOf: PlaceOf,
  faults: Fault[],
): PlainState {
  const asking = listSitePolicies(state.policies);
  if (location === null) {
    for (const { id } of asking) {
      const detail = `policy ${id}: client: site needs node.location, the place of this server, such as EU/DE or the id of a POP`;
      faults.push(fault("CONFIG_KEY_MISSING", placeOf(["policies", id, "client"]), detail));
    }
    return state;
  }
  // A POP with errors of its own is none of these.
  if (broken.pops.has(location)) return state;
  // The POPs of a cluster come when the server belongs to it.
  if (cluster !== null && asking.length === 0) return state;
  const place = serverPlace(location, state.pops);
  if (typeof place !== "string") return asking.length === 0 ? state : atSite(state, place);
  faults.push(fault("CONFIG_LOCATION", placeOf(["node", "location"]), place));
  return state;
}

/** The same configuration on a server at that place. */
export function atSite(state: PlainState, site: ServerPlace): PlainState {
  const policies = state.policies.map((one) => (one.client === "site" ? { ...one, site } : one));
  return { ...state, policies };
}

/** The place of a POP or a location path; a returned string is the error message. */
export function serverPlace(location: string, pops: readonly Pop[]): ServerPlace | string {
  const pop = pops.find(({ id }) => id === location);
  if (pop !== undefined) {
    const { location: path, point } = placeOfPop(pop);
    return { location: path, ...point };
  }
  const refusal = locationRefusal(location);
  if (refusal === null) return { location, latitude: null, longitude: null };
  const ids = pops.map(({ id }) => id);
  const meant = suggestionText(location, ids);
  return `${location} is neither a POP nor a location${meant === "" ? `: ${refusal}` : meant}`;
}

// SPDX-License-Identifier: Apache-2.0
/**
 * How a route asks for the rights of its caller. A route that does so declares it in `RouteRow.rights`;
 * all other routes refuse callers with rights (src/app/api/gate.ts).
 *
 * A zone is given as text, in any case and with or without final dot. Routes ask before they look for
 * the zone, so that a refusal does not reveal whether it exists.
 */

import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { includesRole } from "../../state/documents/roles.ts";
import { rightsIn, type Target, type ZoneRights } from "../../steering/resource/rights.ts";
import { problemReply, type Reply } from "./problem.ts";
import type { RouteRequest } from "./route.ts";

export type Holder = Pick<RouteRequest, "caller" | "user" | "rights">;

const ALL: ZoneRights = { mayRead: true, mayManage: true, firstDenied: () => null };
const NONE: ZoneRights = { mayRead: false, mayManage: false, firstDenied: () => "any record" };

function rightsOf({ rights }: Pick<Holder, "rights">, zone: string): ZoneRights {
  if (rights === undefined) return ALL;
  const apex = nameFromText(zone);
  return apex === null ? NONE : rightsIn(rights, apex);
}

export function mayRead(request: Pick<Holder, "rights">, zone: string): boolean {
  return rightsOf(request, zone).mayRead;
}

/** The most that the caller may do in a zone that it may read. */
export function accessTo(request: Holder & Pick<RouteRequest, "role">, zone: string) {
  if (!includesRole(request.role, "operate")) return "read";
  return rightsOf(request, zone).mayManage ? "manage" : "write";
}

export function mayCreateZones({ role, rights }: Pick<RouteRequest, "role" | "rights">): boolean {
  return includesRole(role, "operate") && (rights?.some(({ manage }) => manage) ?? true);
}

/**
 * The same as `mayRead`, for going through all zones. These are absolute and in lower case, so most can
 * be ruled out by their ends, without being parsed.
 */
export function createReadTest(request: Pick<Holder, "rights">): (apex: string) => boolean {
  if (request.rights === undefined) return () => true;
  const ends = new Set(request.rights.flatMap(({ zones }) => zones.map(plainEnd)));
  return (apex) => {
    let at = 0;
    while (at < apex.length && !ends.has(apex.slice(at))) at = apex.indexOf(".", at) + 1;
    return (at < apex.length || ends.has("")) && mayRead(request, apex);
  };
}

/** The labels of a pattern after its last wildcard; "" if they may be spelled in another way. */
function plainEnd(pattern: string): string {
  const end = pattern
    .toLowerCase()
    .replace(/^.*\*\.?/, "")
    .replace(/\.?$/, ".");
  return /^([\w-]+\.)+$/.test(end) && !pattern.includes("\\") ? end : "";
}

export function refuseRead(request: Holder, zone: string): Reply | null {
  return mayRead(request, zone) ? null : refusal(request, "has no rights in", zone);
}

export function refuseManage(request: Holder, zone: string): Reply | null {
  return rightsOf(request, zone).mayManage ? null : refusal(request, "may not manage", zone);
}

/** `sets`: all RRsets that the request adds to, replaces or deletes. */
export function refuseWrite(request: Holder, zone: string, sets: Iterable<Target>): Reply | null {
  const denied = rightsOf(request, zone).firstDenied(sets);
  if (denied === null) return refuseRead(request, zone);
  return refusal(request, `may not change ${denied} in`, zone);
}

function refusal({ caller }: Holder, what: string, zone: string): Reply {
  const apex = nameFromText(zone);
  const name = apex === null ? `${JSON.stringify(zone)}.` : nameToText(lowerName(apex));
  return problemReply(403, `The ${caller} ${what} the zone ${name}`);
}

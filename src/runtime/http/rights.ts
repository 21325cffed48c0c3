// SPDX-License-Identifier: Apache-2.0
/**
 * Checks what the caller of an API route may do in a zone. A token or certificate may have
 * `rights`, which restrict it to certain zones and records; without them its role alone decides. A
 * route that makes these checks declares so in `RouteRow.rights`. All other routes refuse
 * restricted callers (src/app/api/gate.ts).
 *
 * A zone is given as text, in any case and with or without a final dot. Routes check before they
 * look the zone up, so that a refusal does not reveal whether it exists.
 */

import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { includesRole } from "../../state/documents/roles.ts";
import {
  evaluateZoneRights,
  type Target,
  type ZoneRights,
} from "../../steering/resource/rights.ts";
import { problemReply, type Reply } from "./problem.ts";
import type { RouteRequest } from "./route.ts";

export type Holder = Pick<RouteRequest, "caller" | "user" | "rights">;

const ALL: ZoneRights = { mayRead: true, mayManage: true, firstDenied: () => null };
const NONE: ZoneRights = { mayRead: false, mayManage: false, firstDenied: () => "any record" };

function findZoneRights({ rights }: Pick<Holder, "rights">, zone: string): ZoneRights {
  if (rights === undefined) return ALL;
  const apex = nameFromText(zone);
  return apex === null ? NONE : evaluateZoneRights(rights, apex);
}

export function mayRead(request: Pick<Holder, "rights">, zone: string): boolean {
  return findZoneRights(request, zone).mayRead;
}

/** Returns the caller's highest level of access to a zone that it may read. */
export function accessTo(request: Holder & Pick<RouteRequest, "role">, zone: string) {
  if (!includesRole(request.role, "operate")) return "read";
  return findZoneRights(request, zone).mayManage ? "manage" : "write";
}

export function mayCreateZones({ role, rights }: Pick<RouteRequest, "role" | "rights">): boolean {
  return includesRole(role, "operate") && (rights?.some(({ manage }) => manage) ?? true);
}

/**
 * Returns a faster `mayRead` for iterating over all zones. Their apexes are absolute and in lower
 * case, so most can be ruled out by suffix, without parsing.
 */
export function createReadTest(request: Pick<Holder, "rights">): (apex: string) => boolean {
  if (request.rights === undefined) return () => true;

  const suffixes = new Set(request.rights.flatMap(({ zones }) => zones.map(findLiteralSuffix)));
  return (apex) => {
    let labelStart = 0;
    while (labelStart < apex.length && !suffixes.has(apex.slice(labelStart)))
      labelStart = apex.indexOf(".", labelStart) + 1;
    return (labelStart < apex.length || suffixes.has("")) && mayRead(request, apex);
  };
}

/**
 * Returns the labels of a pattern after its last wildcard, or "" if escapes could spell them
 * differently.
 */
function findLiteralSuffix(pattern: string): string {
  const suffix = pattern
    .toLowerCase()
    .replace(/^.*\*\.?/, "")
    .replace(/\.?$/, ".");
  return /^([\w-]+\.)+$/.test(suffix) && !pattern.includes("\\") ? suffix : "";
}

/** The `refuse` functions return a 403 reply, or null if the caller is allowed. */
export function refuseRead(request: Holder, zone: string): Reply | null {
  return mayRead(request, zone) ? null : buildForbiddenReply(request, "has no rights in", zone);
}

export function refuseManage(request: Holder, zone: string): Reply | null {
  return findZoneRights(request, zone).mayManage
    ? null
    : buildForbiddenReply(request, "may not manage", zone);
}

/** `sets`: all RRsets that the request adds to, replaces or deletes. */
export function refuseWrite(request: Holder, zone: string, sets: Iterable<Target>): Reply | null {
  const denied = findZoneRights(request, zone).firstDenied(sets);
  if (denied === null) return refuseRead(request, zone);
  return buildForbiddenReply(request, `may not change ${denied} in`, zone);
}

function buildForbiddenReply({ caller }: Holder, denial: string, zone: string): Reply {
  const apex = nameFromText(zone);
  const name = apex === null ? `${JSON.stringify(zone)}.` : nameToText(lowerName(apex));
  return problemReply(403, `The ${caller} ${denial} the zone ${name}`);
}

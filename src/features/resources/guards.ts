// SPDX-License-Identifier: Apache-2.0
/**
 * What an API caller may not reach through a steering resource: files of the server, code, its
 * credentials, and the content of services in its network.
 */
import { includesRole, type Role } from "../../control/roles.ts";
import { planLoads } from "../../health/load-targets.ts";
import { keyOf, type Override, pathOfKey, type ResourceKind } from "../../resource/overlay/keys.ts";
import type { View } from "../../resource/overlay/view.ts";
import { pathText, valueAt } from "../../resource/place.ts";
import type { DesiredState } from "../../resource/types.ts";
import type { WrittenSection } from "../../resource/written.ts";
import { type Refused, refused } from "./types.ts";

/** Keys whose values name a file. A strategy is a file with code. */
const FILE_KEYS: Partial<Record<ResourceKind, readonly string[]>> = {
  maps: ["country", "city", "asn", "latency", "resolvers"],
  probes: ["ca"],
  policies: ["strategy"],
};

/** For all roles: only the operator knows which files are on every server, and are meant for this. */
export function refuseFiles(
  known: readonly View[],
  rows: ReadonlyMap<string, Override | null>,
): Refused | null {
  for (const [text, row] of rows) {
    const key = keyOf(text);
    for (const name of FILE_KEYS[key.kind] ?? []) {
      const file = valueAt(row?.value, [name]);
      if (file === undefined || (name === "country" && file === "default")) continue;
      const others = known.flatMap((view) => [
        ...view.sections[key.kind as WrittenSection].values(),
      ]);
      if (others.some((other) => valueAt(other, [name]) === file)) continue;
      const field = pathText([...pathOfKey(key), name]);
      const detail = `${field} names a file of the server. The API accepts only values that the configuration has for ${name} already.`;
      return refused(403, detail, [{ field, detail }]);
    }
  }
  return null;
}

type Requests = Pick<DesiredState, "probes" | "pools" | "loads">;

/** Requests that the server would send for the caller. */
export function refuseRequests(role: Role, before: Requests, after: Requests): Refused | null {
  if (includesRole(role, "admin")) return null;
  const probes = new Set(before.probes.map((probe) => JSON.stringify(probe)));
  const probe = after.probes.find((one) => !probes.has(JSON.stringify(one)));
  if (probe !== undefined) {
    const detail = `The role admin is needed for the probe ${probe.id}, because a probe can read from any service that the server reaches.`;
    return refused(403, detail, [{ field: pathText(["probes", probe.id]), detail }]);
  }
  const hasSecret = after.loads?.some(({ tokenFile, key }) => tokenFile + key !== "");
  if (!hasSecret) return null;
  const [known, next] = [planLoads([before]).targets, planLoads([after])];
  for (const [id, use] of next.endpoints) {
    const target = next.targets.get(use.key ?? "");
    if (target === undefined || target.address === "" || known.has(target.key)) continue;
    if (!target.load?.tokenFile && !target.load?.key) continue;
    const [pool, endpoint] = id.split("/") as [string, string];
    const detail = `The role admin is needed for the endpoint ${id}, because the server would send the credentials of its load to ${target.address}, port ${target.port}.`;
    return refused(403, detail, [
      { field: pathText(["pools", pool, "endpoints", endpoint]), detail },
    ]);
  }
  return null;
}

// SPDX-License-Identifier: Apache-2.0
/**
 * Refuses steering changes through which an API caller could reach more than steering: files of the
 * server, code, its credentials, or the content of services in its network.
 */
import { resolveProbeChoice } from "../../base/common/probe.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { includesRole, type Role } from "../../state/documents/roles.ts";
import { adaptProbeToEndpoint } from "../../steering/health/endpoint-probe.ts";
import { planLoads } from "../../steering/health/load-targets.ts";
import {
  type Override,
  pathOfKey,
  type ResourceKind,
  resourceKeyFromText,
} from "../../steering/resource/overlay/keys.ts";
import type { View } from "../../steering/resource/overlay/view.ts";
import { type Path, pathText, valueAt } from "../../steering/resource/place.ts";
import type { DesiredState, Pool } from "../../steering/resource/types.ts";
import type { WrittenSection } from "../../steering/resource/written.ts";
import { type Refused, refused } from "./types.ts";

/** Keys whose values name a file. A strategy is a file with code. */
const FILE_KEYS: Partial<Record<ResourceKind, readonly string[]>> = {
  maps: ["database", "geofeeds", "country", "city", "asn", "latency", "resolvers"],
  probes: ["ca", "tokenFile", "headerFiles", "file"],
  policies: ["strategy"],
};

/** By key: the value that selects something built in, and so names no file. */
const BUILTIN_VALUES: Readonly<Record<string, string>> = {
  country: "default",
  database: "builtin",
};

/**
 * Refuses rows that define a command probe, or name a file that the configuration does not already
 * use under the same key. `views` are the versions of the configuration that are searched for such
 * a use. This holds for all roles, because only the operator knows which files exist on every
 * server and are meant for this purpose.
 */
export function refuseFiles(
  views: readonly View[],
  rows: ReadonlyMap<string, Override | null>,
): Refused | null {
  for (const [text, row] of rows) {
    const key = resourceKeyFromText(text);
    if (key.kind === "probes" && isCommand(row?.value)) {
      const detail = `The probe ${key.id} runs a command, so it can be defined and changed only in the files of the configuration.`;
      return forbid(pathText([...pathOfKey(key), "command"]), detail);
    }

    for (const fileKey of FILE_KEYS[key.kind] ?? []) {
      const file = valueAt(row?.value, [fileKey]);
      if (file === undefined || file === BUILTIN_VALUES[fileKey]) continue;
      const resources = views.flatMap((view) => [
        ...view.sections[key.kind as WrittenSection].values(),
      ]);
      if (resources.some((other) => sameValue(valueAt(other, [fileKey]), file))) continue;

      const field = pathText([...pathOfKey(key), fileKey]);
      const detail = `${field} names a file on the server. The API accepts only files that the configuration already uses as ${fileKey}. Add a new one in the configuration files.`;
      return forbid(field, detail);
    }
  }
  return null;
}

const forbid = (field: string, detail: string): Refused =>
  refused(403, detail, [{ field, detail }]);

function isCommand(probe: unknown): boolean {
  return valueAt(probe, ["kind"]) === "command" || valueAt(probe, ["command"]) !== undefined;
}

/**
 * The parts of the state that make the server send requests. An entry of `loads` describes how the
 * server reads the load of an endpoint.
 */
type Requests = Pick<DesiredState, "probes" | "pools" | "loads">;

/**
 * Refuses changes that make the server send new requests or secrets on behalf of the caller, unless
 * the caller is an admin.
 */
export function refuseRequests(role: Role, before: Requests, after: Requests): Refused | null {
  if (includesRole(role, "admin")) return null;

  const knownProbes = new Set(before.probes.map((probe) => JSON.stringify(probe)));
  const probe = after.probes.find((candidate) => !knownProbes.has(JSON.stringify(candidate)));
  if (probe !== undefined) {
    const detail = `The role admin is needed for the probe ${probe.id}, because a probe can read from any service that the server reaches.`;
    return forbid(pathText(["probes", probe.id]), detail);
  }

  return (
    refuseProbeUses(before, after) ?? refuseSourceUses(before, after) ?? refuseLoads(before, after)
  );
}

/** Refuses the first guarded use of a probe that did not exist before the change. */
function refuseProbeUses(before: Requests, after: Requests): Refused | null {
  const known = listGuardedProbeUses(before);
  for (const [useKey, { path, why }] of listGuardedProbeUses(after)) {
    if (known.has(useKey)) continue;
    const field = pathText(path);
    const detail = `The role admin is needed for ${field}, because ${why}.`;
    return forbid(field, detail);
  }
  return null;
}

/**
 * Lists the uses of probes that need the role admin: those that send a secret, and those whose
 * settings an endpoint overrides. The key is a JSON text of the probe's id, the destination and the
 * overrides, so a use that differs in any of them is new.
 */
function listGuardedProbeUses({ probes, pools }: Requests): ReadonlyMap<string, GuardedUse> {
  const byId = new Map(probes.map((probe) => [probe.id, probe]));
  const uses = new Map<string, GuardedUse>();
  for (const pool of pools) {
    addSourceUses(uses, pool, byId);
    for (const endpoint of pool.endpoints) addEndpointUses(uses, pool, endpoint, byId);
  }
  return uses;
}

interface GuardedUse {
  /** The field that a refusal names. */
  readonly path: Path;
  /** The reason, which continues "because". */
  readonly why: string;
}

type ProbesById = ReadonlyMap<string, Requests["probes"][number]>;

const READ_RISK = "a changed probe can read from any service that the server reaches";

const describeSecretRisk = (id: string): string =>
  `the server would send the secrets of the probe ${id} there`;

/** Adds a use for each discovery source of the pool and each of its probes with secrets. */
function addSourceUses(uses: Map<string, GuardedUse>, pool: Pool, byId: ProbesById): void {
  for (const id of pool.probes.filter((probeId) => byId.get(probeId)?.secrets !== undefined)) {
    const use = { path: ["pools", pool.id, "discover"], why: describeSecretRisk(id) };
    for (const source of pool.discover ?? []) uses.set(JSON.stringify([id, source]), use);
  }
}

/** Adds a use for each probe that sends secrets to the endpoint, or that the endpoint overrides. */
function addEndpointUses(
  uses: Map<string, GuardedUse>,
  pool: Pool,
  endpoint: Pool["endpoints"][number],
  byId: ProbesById,
): void {
  for (const id of resolveProbeChoice(pool, endpoint).probes) {
    const probe = byId.get(id);
    // The probe has secrets, and still has them after the endpoint's overrides (`endpoint.probe`).
    const hasSecrets =
      probe?.secrets !== undefined && adaptProbeToEndpoint(probe, endpoint).secrets;
    if (!hasSecrets && endpoint.probe === undefined) continue;

    const { v4, v6, host, target, probeAddress, probePort } = endpoint;
    const destination = [v4, v6, host, target, probeAddress, probePort];
    const useKey = JSON.stringify([id, ...destination, endpoint.probe]);
    const path = ["pools", pool.id, "endpoints", endpoint.id];
    uses.set(useKey, { path, why: hasSecrets ? describeSecretRisk(id) : READ_RISK });
  }
}

/**
 * Refuses a new pair of a discovery source and the secrets of a probe or load. A source may list
 * any address later, so it is guarded like a new endpoint.
 */
function refuseSourceUses(before: Requests, after: Requests): Refused | null {
  const known = new Set(listSecretUses(before).map(({ why }) => why));
  const use = listSecretUses(after).find(({ why }) => !known.has(why));
  if (use === undefined) return null;

  const field = pathText(["pools", use.pool, "discover"]);
  const detail = `The role admin is needed for ${field}, because the server would send ${use.why}.`;
  return forbid(field, detail);
}

/** Lists each pair of a discovery source and a secret. The text `why` also identifies the pair. */
function listSecretUses({ pools, probes, loads = [] }: Requests) {
  return pools.flatMap((pool) => {
    if (!pool.discover?.length) return [];

    const secretProbes = probes.filter(({ id, secrets }) => pool.probes.includes(id) && secrets);
    const secretLoads = loads.filter((load) => load.id === pool.load && hasCredentials(load));
    const owners = [
      ...secretProbes.map(({ id }) => `probe ${id}`),
      ...secretLoads.map(({ id }) => `load ${id}`),
    ];
    return pool.discover.flatMap((source) =>
      owners.map((owner) => ({
        pool: pool.id,
        why: `the secrets of the ${owner} to the targets of the source ${source}`,
      })),
    );
  });
}

/** `key` is the file with the private key of a TLS client certificate. */
const hasCredentials = (load: { tokenFile: string; key: string }): boolean =>
  load.tokenFile !== "" || load.key !== "";

/**
 * Refuses endpoints that would make the server send the credentials of a `loads` entry to a new
 * address.
 */
function refuseLoads(before: Requests, after: Requests): Refused | null {
  if (!after.loads?.some(hasCredentials)) return null;

  const [knownTargets, newPlan] = [planLoads([before]).targets, planLoads([after])];
  // A target is an address and port from which load is read. Its address is "" if the endpoint pushes its load.
  for (const [id, use] of newPlan.endpoints) {
    const target = newPlan.targets.get(use.key ?? "");
    if (target === undefined || target.address === "" || knownTargets.has(target.key)) continue;
    if (!target.load?.tokenFile && !target.load?.key) continue;

    const [pool, endpoint] = id.split("/") as [string, string];
    const detail = `The role admin is needed for the endpoint ${id}, because the server would send the credentials of its load to ${target.address}, port ${target.port}.`;
    return forbid(pathText(["pools", pool, "endpoints", endpoint]), detail);
  }
  return null;
}

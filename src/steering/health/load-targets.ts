// SPDX-License-Identifier: Apache-2.0
/**
 * Derives the load requests from a configuration: which endpoints must be asked for their load, and
 * which ones share a reply.
 *
 * A load target is a special probe target, so the prober's schedule, limits and kept connections
 * apply to it as well. There is one request for each endpoint, because the load is that of the
 * machine, however many addresses it has. Endpoints that lead to the same address and port share
 * it.
 */

import { addressFromText, addressText } from "../../base/common/address.ts";
import { remembered } from "../../base/common/remembered.ts";
import { plainId } from "../../base/common/staged-id.ts";
import { targetKey } from "./targets.ts";
import type {
  LoadQuery,
  LoadSettings,
  ProbedConfiguration,
  ProbedEndpoint,
  ProbeSettings,
  ProbeTarget,
} from "./types.ts";

/** How an endpoint gets its load. */
export interface LoadUse {
  /** Key of the target; null if it has no address that could be asked. */
  readonly key: string | null;
  /** Its capacity according to the configuration; 0 if not set. */
  readonly capacity: number;
  /** The same for further resources, such as memory, by name. */
  readonly capacities?: ProbedEndpoint["capacities"];
}

export interface LoadPlan {
  /** By key. */
  readonly targets: ReadonlyMap<string, ProbeTarget>;
  /**
   * By `pool/endpoint`: the endpoints of pools that name a source of load, the settings for how to
   * get it.
   */
  readonly endpoints: ReadonlyMap<string, LoadUse>;
}

/**
 * Lists the load targets of the configurations. For an endpoint that is in several, the first
 * configuration applies.
 */
export function planLoads(configurations: readonly ProbedConfiguration[]): LoadPlan {
  const targets = new Map<string, ProbeTarget>();
  const endpoints = new Map<string, LoadUse>();
  const hasLoads = configurations.some(({ pools }) => pools.some(({ load }) => load));
  if (!hasLoads) return { targets, endpoints };

  // The ids of the endpoints that an earlier configuration has decided.
  const seen = new Set<string>();
  for (const { pools, loads = [] } of new Set(configurations)) {
    const sources = new Map(loads.map((source) => [source.id, source]));
    for (const pool of pools) {
      const source = sources.get(pool.load ?? "");
      for (const endpoint of pool.endpoints) {
        const id = `${pool.id}/${endpoint.id}`;
        if (seen.has(id)) continue;
        seen.add(id);

        // An endpoint that is given as a host name has one load for all its addresses, so these get
        // no target of their own.
        if (source === undefined || isHostAddress(endpoint)) continue;

        const target = findLoadTarget(source, endpoint, id);
        if (target !== null) targets.set(target.key, target);
        endpoints.set(id, buildLoadUse(endpoint, target));
      }
    }
  }
  return { targets, endpoints };
}

/** Whether it is an address that a host endpoint resolved to. */
const isHostAddress = ({ from }: ProbedEndpoint): boolean => "endpoint" in (from ?? {});

/** Null if the endpoint has no address that could be asked. `id` is `pool/endpoint`. */
function findLoadTarget(
  source: LoadSettings,
  endpoint: ProbedEndpoint,
  id: string,
): ProbeTarget | null {
  return source.format === "push" ? createPushTarget(source, id) : findTargets(source)(endpoint);
}

function buildLoadUse(
  { capacity = 0, capacities }: ProbedEndpoint,
  target: ProbeTarget | null,
): LoadUse {
  return { key: target?.key ?? null, capacity, ...(capacities && { capacities }) };
}

/**
 * A placeholder target for an endpoint that pushes its load. It has a key and an interval, but no
 * address. `load` and `capacity` name the numbers in a report, and `rate` would mark the load as a
 * counter.
 */
function createPushTarget(source: LoadSettings, id: string): ProbeTarget {
  const { format, load, capacity, tokenFile } = source;
  const query = { format, load, rate: false, capacity, tokenFile, ...resourcesOf(source) };
  const key = JSON.stringify(["push", plainId(id), source.intervalMs]);
  return { key, probe: buildLoadProbe(source), address: "", port: 0, family: 4, load: query };
}

/**
 * `findTargets(source)(endpoint)` is `createLoadTarget` with a cache by identity. It works because
 * endpoints that a change does not touch stay the same objects.
 */
const findTargets = remembered((source: LoadSettings) =>
  remembered((endpoint: ProbedEndpoint) => createLoadTarget(source, endpoint)),
);

function createLoadTarget(source: LoadSettings, endpoint: ProbedEndpoint): ProbeTarget | null {
  const octets = addressFromText(endpoint.probeAddress ?? endpoint.v4 ?? endpoint.v6 ?? "");
  if (octets === null) return null;

  // The query: which numbers to read from the reply, and the credentials for the request.
  const {
    format,
    load,
    rate,
    capacity,
    tokenFile,
    certificate = "",
    key: privateKey = "",
  } = source;
  const query = {
    format,
    load,
    rate,
    capacity,
    tokenFile,
    certificate,
    key: privateKey,
    ...resourcesOf(source),
  };

  const probe = buildLoadProbe(source);
  const address = addressText(octets);
  // A `loadPort` of 0 is the same as none.
  const port = (endpoint.loadPort ?? 0) === 0 ? source.port : endpoint.loadPort!;
  const key = JSON.stringify(["load", targetKey(probe, address, port), Object.values(query)]);
  return { key, probe, address, port, family: octets.length === 4 ? 4 : 6, load: query };
}

/**
 * Returns the field `resources` of a query, for further numbers such as memory. `rate` marks a
 * counter, which a pushed number never is.
 */
function resourcesOf({ resources, format }: LoadSettings): Pick<LoadQuery, "resources"> {
  if (resources === undefined) return {};
  const entries = Object.entries(resources).map(([name, resource]) => [
    name,
    { ...resource, rate: resource.rate && format !== "push" },
  ]);
  return { resources: Object.fromEntries(entries) };
}

/** Requests on one connection: a load report need not prove that new clients can connect. */
const REQUESTS_PER_CONNECTION = 1000;

function buildLoadProbe(source: LoadSettings): ProbeSettings {
  const { port, path, host, verify, ca, intervalMs, timeoutMs } = source;
  return {
    port,
    path,
    host,
    verify,
    ca,
    intervalMs,
    timeoutMs,
    kind: source.tls ? "https" : "http",
    method: "GET",
    /** One range of accepted HTTP statuses: 200 alone. */
    statuses: [[200, 200]],
    expect: "",
    service: "",
    requestsPerConnection: REQUESTS_PER_CONNECTION,
    // A failed request is not retried, since the next round comes soon enough. `rise` and `fall`
    // are thresholds of health, which a load does not use.
    retries: 0,
    rise: 1,
    fall: 1,
  };
}

// SPDX-License-Identifier: Apache-2.0
/**
 * Turns a name, its addresses and a probe into ordinary resources: POPs, a probe, a pool, a policy and the
 * steered name, and a map if there is none. With an existing pool, only the policy and the name are new.
 * They are changed later like any others.
 *
 * Invariant
 *   only-adds   No resource is changed or replaced. An id that is taken gets a number.
 */

import type { Readable } from "../../reconciler/resources/read.ts";
import { type Refused, type ResourceChange, refused } from "../../reconciler/resources/types.ts";
import { ADDRESSES_MAX, type NameRequest } from "../../state/documents/schema-steered-name.ts";
import type { ResourceKey } from "../../steering/resource/overlay/keys.ts";
import { endpointsOf, type Sections } from "../../steering/resource/overlay/view.ts";
import { valueAt } from "../../steering/resource/place.ts";
import { BUILTIN_MAP, type Written, type WrittenSection } from "../../steering/resource/written.ts";
import type { Gazetteer } from "./gazetteer.ts";
import {
  createEndpointNamer,
  freeId,
  keyForAddress,
  type Placement,
  type PopPlace,
  placeAddresses,
} from "./places.ts";
import { findPool, findSimplePolicy, listWrittenAddresses } from "./pools.ts";

/** What a request means, whatever the server has. */
export interface Wish extends Placement {
  readonly probe: { readonly url: string; readonly value: Written } | null;
  /** An existing pool answers, and `addresses` are its first ones. */
  readonly sharedPool?: string;
  /** The policy of the name whose pool is shared. The new one is its copy, so that `learn` and the TTL hold too. */
  readonly copiedPolicy?: string | undefined;
}

/** The default time limit is too short for a TLS handshake with another continent. Three attempts fit a round. */
const PROBE_TIMES = { timeoutMs: 1500, intervalMs: 5000 } as const;

/** `owner`: the name without its final dot. */
export function wishOf(
  { addresses: given = [], probe: url }: NameRequest,
  owner: string,
  sections: Sections,
  gazetteer: Gazetteer,
): Wish | Refused {
  if (given.length === 0) {
    const detail = "Give at least one address, or a pool.";
    return refused(400, detail, [{ field: "addresses", detail }]);
  }

  const { addresses, pops, errors: wrongPlaces } = placeAddresses(given, sections, gazetteer);
  const probe = url ? probeOf(url.trim(), owner) : null;
  const errors = [...wrongPlaces];
  if (typeof probe === "string") errors.push({ field: "probe", detail: probe });
  if (errors.length > 0 || typeof probe === "string")
    return refused(400, errors[0]!.detail, errors);
  return { addresses, probe, pops };
}

/** For a request that names a pool. */
export function sharePool(request: NameRequest, served: Readable): Wish | Refused {
  if (request.addresses?.length || request.probe) {
    const detail =
      "A pool has its own addresses and probes: give either a pool, or addresses and a probe.";
    return refused(400, detail, [{ field: "pool", detail }]);
  }
  const sharedPool = findPool(served, request.pool!.trim());
  if (typeof sharedPool !== "string") return sharedPool;

  const { pools, pops } = served.view.sections;
  const endpoints = [...endpointsOf(pools.get(sharedPool)).values()].slice(0, ADDRESSES_MAX);
  const addresses = endpoints.flatMap((endpoint) => {
    const pop = valueAt(endpoint, ["pop"]) as string;
    const { latitude, longitude } = pops.get(pop) as PopPlace;
    const names = ["host", "target"].flatMap((key) => valueAt(endpoint, [key]) ?? []) as string[];
    return [...listWrittenAddresses(endpoint), ...names].map((address) => {
      return { address, pop, place: "existing POP", isProposed: false, latitude, longitude };
    });
  });
  const copiedPolicy = findSimplePolicy(served, request.pool!.trim());
  return { addresses, probe: null, pops: new Map(), sharedPool, copiedPolicy };
}

const PROBE_URL = /^(?:(https?|tcp):\/\/([\w.-]*)(?::(\d{1,5}))?)?(\/[!-~]*)?$/;

/** The host of a URL is the one in the request: probes always go to the addresses. A string is the error. */
function probeOf(text: string, owner: string): Wish["probe"] | string {
  const [all, kind = "http", given, digits, path] = PROBE_URL.exec(text) ?? [];
  const port = digits === undefined ? undefined : Number(digits);
  const isWrong = kind === "tcp" && (port === undefined || given !== "" || path !== undefined);
  if (!all || isWrong || port === 0 || (port ?? 0) > 65_535)
    return `${JSON.stringify(text)} is not a probe: write /health, http://:8080/health, https:///health or tcp://:443.`;
  const common = { kind, ...(port && { port }), ...PROBE_TIMES };
  if (kind === "tcp") return { url: text, value: common };
  // Any name below a wildcard stands for it.
  const host = given || owner.replace(/^\*\./, "www.");
  // Many pages for health checks refuse HEAD.
  const value = { ...common, method: "GET", host, path: path ?? "/" };
  return { url: `${kind}://${host}${port ? `:${port}` : ""}${value.path}`, value };
}

/** The steered name comes first, so that the history calls the change after it. */
export function changesOf(
  key: ResourceKey,
  wish: Wish,
  sections: Sections,
  isForced: (endpoint: string) => boolean,
) {
  const stem = key.id
    .replace(/^\*/, "any")
    .replace(/[^a-z\d._-]+/g, "-")
    .replace(/^[._-]+|\.$/g, "");
  const id = freeId(stem || "root", [sections.policies, sections.pools, sections.probes]);
  const known = mapWithPlaces(sections);
  const map = known ?? freeId(BUILTIN_MAP.id, [sections.maps]);
  const nameEndpoint = createEndpointNamer((own) => isForced(`${id}/${own}`));
  const byPop = [...Map.groupBy(wish.addresses, ({ pop }) => pop).values()].flat();
  const endpoints = byPop.map(({ address, pop }) => [
    nameEndpoint(pop),
    { pop, [keyForAddress(address)]: address },
  ]);
  const pool = { ...(wish.probe && { probes: [id] }), endpoints: Object.fromEntries(endpoints) };
  const add = (kind: WrittenSection, own: string, value: unknown): ResourceChange => {
    return { kind, parent: "", id: own, value, ifNoneMatch: "*" };
  };
  // A pick by the client's network would let resolvers reuse an answer only within one /24.
  const policy = { map, pool: wish.sharedPool ?? id, picker: "random" };
  const copy =
    wish.copiedPolicy === undefined ? undefined : sections.policies.get(wish.copiedPolicy);
  const changes: ResourceChange[] = [
    { ...key, value: { policy: id }, ifNoneMatch: "*" },
    add("policies", id, copy ?? policy),
    ...(wish.sharedPool === undefined ? [add("pools", id, pool)] : []),
    ...(wish.probe ? [add("probes", id, wish.probe.value)] : []),
    ...Array.from(wish.pops, ([pop, value]) => add("pops", pop, value)),
    ...(known === undefined && copy === undefined ? [add("maps", map, BUILTIN_MAP.value)] : []),
  ];
  return { policy: id, changes };
}

/** A map without a database would send all clients to one POP. Finer databases come first. */
function mapWithPlaces({ maps }: Sections): string | undefined {
  const ids = [...maps.keys()].sort();
  return ["city", "database", "country"]
    .flatMap((key) => ids.filter((id) => valueAt(maps.get(id), [key]) !== undefined))
    .at(0);
}

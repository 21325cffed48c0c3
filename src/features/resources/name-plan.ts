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
import { readWrittenEndpoints, type Sections } from "../../steering/resource/overlay/view.ts";
import { valueAt } from "../../steering/resource/place.ts";
import { BUILTIN_MAP, type Written, type WrittenSection } from "../../steering/resource/written.ts";
import type { Gazetteer } from "./gazetteer.ts";
import {
  createEndpointNamer,
  findFreeResourceId,
  keyForAddress,
  type Placement,
  type PopPlace,
  placeAddresses,
} from "./places.ts";
import { findPool, findSimplePolicy, listWrittenAddresses } from "./pools.ts";

/** A validated request, with its addresses assigned to POPs. */
export interface SteeredNameSpec extends Placement {
  /** The probe as a normalised URL, and as a resource; null without a probe. */
  readonly probe: { readonly url: string; readonly value: Written } | null;
  /**
   * The id of an existing pool that the name uses. `addresses` then are the first ones of that
   * pool.
   */
  readonly sharedPool?: string;
  /**
   * The policy of the name whose pool is shared. The new policy is a copy of it, so that `learn`
   * and the TTL apply too.
   */
  readonly copiedPolicy?: string | undefined;
}

/** Validates a request with addresses. `owner` is the name without its final dot. */
export function resolveAddressRequest(
  { addresses: given = [], probe: url }: NameRequest,
  owner: string,
  sections: Sections,
  gazetteer: Gazetteer,
): SteeredNameSpec | Refused {
  if (given.length === 0) {
    const detail = "Give at least one address, or a pool.";
    return refused(400, detail, [{ field: "addresses", detail }]);
  }

  const { addresses, pops, errors: wrongPlaces } = placeAddresses(given, sections, gazetteer);
  const probe = url ? parseProbeUrl(url.trim(), owner) : null;
  const errors = [...wrongPlaces];
  if (typeof probe === "string") errors.push({ field: "probe", detail: probe });
  if (errors.length > 0 || typeof probe === "string")
    return refused(400, errors[0]!.detail, errors);
  return { addresses, probe, pops };
}

export function resolvePoolRequest(
  request: NameRequest,
  served: Readable,
): SteeredNameSpec | Refused {
  if (request.addresses?.length || request.probe) {
    const detail =
      "A pool has its own addresses and probes: give either a pool, or addresses and a probe.";
    return refused(400, detail, [{ field: "pool", detail }]);
  }
  const sharedPool = findPool(served, request.pool!.trim());
  if (typeof sharedPool !== "string") return sharedPool;

  const { pools, pops } = served.view.sections;
  const endpoints = [...readWrittenEndpoints(pools.get(sharedPool)).values()].slice(
    0,
    ADDRESSES_MAX,
  );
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

/** Captures scheme, host, port and path. The path may stand alone, and the host may be empty. */
const PROBE_URL = /^(?:(https?|tcp):\/\/([\w.-]*)(?::(\d{1,5}))?)?(\/[!-~]*)?$/;

/**
 * Parses the URL of a probe. Its host is only named in the request, since probes always go to the
 * addresses. A string is the error.
 */
function parseProbeUrl(text: string, owner: string): SteeredNameSpec["probe"] | string {
  const [match, kind = "http", givenHost, digits, path] = PROBE_URL.exec(text) ?? [];
  const port = digits === undefined ? undefined : Number(digits);
  const isInvalidTcp =
    kind === "tcp" && (port === undefined || givenHost !== "" || path !== undefined);
  if (!match || isInvalidTcp || port === 0 || (port ?? 0) > 65_535)
    return `${JSON.stringify(text)} is not a probe: write /health, http://:8080/health, https:///health or tcp://:443.`;

  const common = { kind, ...(port && { port }) };
  if (kind === "tcp") return { url: text, value: common };
  // For a wildcard name, any name that it matches will do.
  const host = givenHost || owner.replace(/^\*\./, "www.");
  const value = { ...common, host, path: path ?? "/" };
  return { url: `${kind}://${host}${port ? `:${port}` : ""}${value.path}`, value };
}

/**
 * Returns the changes that create all resources, and the id of the new policy. The steered name
 * comes first, so that the history names the change after it.
 */
export function buildSteeredNameChanges(
  key: ResourceKey,
  spec: SteeredNameSpec,
  sections: Sections,
  isForced: (endpoint: string) => boolean,
) {
  // Turns the name into an id: `*.example.org.` becomes `any.example.org`.
  const stem = key.id
    .replace(/^\*/, "any")
    .replace(/[^a-z\d._-]+/g, "-")
    .replace(/^[._-]+|\.$/g, "");
  // The new policy, pool and probe share this id.
  const id = findFreeResourceId(stem || "root", [
    sections.policies,
    sections.pools,
    sections.probes,
  ]);
  const existingMap = findMapWithDatabase(sections);
  const map = existingMap ?? findFreeResourceId(BUILTIN_MAP.id, [sections.maps]);

  const nameEndpoint = createEndpointNamer((endpointId) => isForced(`${id}/${endpointId}`));
  const byPop = [...Map.groupBy(spec.addresses, ({ pop }) => pop).values()].flat();
  const endpoints = byPop.map(({ address, pop }) => [
    nameEndpoint(pop),
    { pop, [keyForAddress(address)]: address },
  ]);
  const pool = { ...(spec.probe && { probes: [id] }), endpoints: Object.fromEntries(endpoints) };

  const add = (kind: WrittenSection, resourceId: string, value: unknown): ResourceChange => {
    return { kind, parent: "", id: resourceId, value, ifNoneMatch: "*" };
  };

  // The picker is `random`, because picking by the client's network would let resolvers reuse an
  // answer only within one /24.
  const policy = { map, pool: spec.sharedPool ?? id, picker: "random" };
  const copy =
    spec.copiedPolicy === undefined ? undefined : sections.policies.get(spec.copiedPolicy);

  const changes: ResourceChange[] = [
    { ...key, value: { policy: id }, ifNoneMatch: "*" },
    add("policies", id, copy ?? policy),
    ...(spec.sharedPool === undefined ? [add("pools", id, pool)] : []),
    ...(spec.probe ? [add("probes", id, spec.probe.value)] : []),
    ...Array.from(spec.pops, ([pop, value]) => add("pops", pop, value)),
    ...(existingMap === undefined && copy === undefined
      ? [add("maps", map, BUILTIN_MAP.value)]
      : []),
  ];
  return { policy: id, changes };
}

/**
 * Finds a map with a geographic database, the finest first. A map without one would send all
 * clients to one POP.
 */
function findMapWithDatabase({ maps }: Sections): string | undefined {
  const ids = [...maps.keys()].sort();
  return ["city", "database", "country"]
    .flatMap((key) => ids.filter((id) => valueAt(maps.get(id), [key]) !== undefined))
    .at(0);
}

// SPDX-License-Identifier: Apache-2.0
/**
 * Turns a name, its addresses and a probe into ordinary resources: POPs, a probe, a pool, a policy and the
 * steered name, and a map if there is none. They are changed later like any others.
 *
 * Invariant
 *   only-adds   No resource is changed or replaced. An id that is taken gets a number.
 */
import { addressFromText, addressText } from "../../base/address.ts";
import type { FieldError } from "../../http/problem.ts";
import type { ResourceKey } from "../../resource/overlay/keys.ts";
import type { Sections } from "../../resource/overlay/view.ts";
import { valueAt } from "../../resource/place.ts";
import type { Written, WrittenSection } from "../../resource/written.ts";
import { type Gazetteer, kmBetween, type Place } from "./gazetteer.ts";
import type { NameRequest, PlacedAddress } from "./name-documents.ts";
import { BUILTIN_MAP, type Refused, type ResourceChange, refused } from "./types.ts";

/** What a request means, whatever the server has. */
export interface Wish {
  readonly addresses: readonly PlacedAddress[];
  /** By id: the POPs that do not exist yet. */
  readonly pops: ReadonlyMap<string, Written>;
  readonly probe: { readonly url: string; readonly value: Written } | null;
}

/** A city and its airport are one POP. Kilometres. */
const SAME_POP_KM = 30;
/** An id has up to 63 characters, and may get a number. */
const STEM_MAX = 56;
/** The default time limit is too short for a TLS handshake with another continent. Three attempts fit a round. */
const PROBE_TIMES = { timeoutMs: 1500, intervalMs: 5000 } as const;

/** `owner`: the name without its final dot. */
export function wishOf(
  request: NameRequest,
  owner: string,
  { pops: known }: Sections,
  gazetteer: Gazetteer,
): Wish | Refused {
  const pops = new Map(known as ReadonlyMap<string, Omit<Place, "id" | "title">>);
  const addresses: PlacedAddress[] = [];
  const errors: FieldError[] = [];
  for (const [i, given] of request.addresses.entries()) {
    const octets = addressFromText(given.address.trim());
    const address = octets && addressText(octets);
    if (address === null || addresses.some((one) => one.address === address)) {
      const detail = address
        ? `${address} is given twice: remove one.`
        : `${JSON.stringify(given.address)} is not an IP address: write one such as 192.0.2.1.`;
      errors.push({ field: `addresses.${i}.address`, detail });
      continue;
    }
    const text = given.place?.trim() ?? "";
    const place = known.has(text) ? null : findPlace(gazetteer, address, text);
    if (typeof place === "string") {
      errors.push({ field: `addresses.${i}.place`, detail: place });
      continue;
    }
    const pop = place === null ? text : popAt(pops, place);
    const { latitude, longitude } = pops.get(pop)!;
    const isProposed = text === "";
    addresses.push({
      address,
      pop,
      place: place?.title ?? "existing POP",
      isProposed,
      latitude,
      longitude,
    });
  }
  const probe = request.probe ? probeOf(request.probe.trim(), owner) : null;
  if (typeof probe === "string") errors.push({ field: "probe", detail: probe });
  if (errors.length > 0 || typeof probe === "string")
    return refused(400, errors[0]!.detail, errors);
  return { addresses, probe, pops: new Map([...pops].filter(([id]) => !known.has(id))) };
}

/** A string is the error. */
function findPlace(gazetteer: Gazetteer, address: string, text: string): Place | string {
  if (text === "") {
    return (
      gazetteer.ofAddress(address) ??
      `The place of ${address} is not known: add a city or an airport, as in ${address}@Frankfurt.`
    );
  }
  const [place, ...others] = gazetteer.named(text);
  if (place === undefined)
    return `No city, airport or POP is called ${JSON.stringify(text)}: name a larger city nearby, or an airport such as FRA.`;
  if (others.length === 0) return place;
  const titles = [place, ...others.slice(0, 2)].map(({ title }) => JSON.stringify(title));
  return `Several cities are called ${JSON.stringify(text)}: write ${titles.join(" or ")}.`;
}

/** The nearest POP at a place; a new one is added to `pops`. */
function popAt(pops: Map<string, Omit<Place, "id" | "title">>, place: Place): string {
  const [near] = [...pops]
    .map(([id, pop]) => ({ id, km: kmBetween(pop, place) }))
    .filter(({ km }) => km <= SAME_POP_KM)
    .sort((a, b) => a.km - b.km);
  if (near !== undefined) return near.id;
  const { latitude, longitude, country } = place;
  const id = freeId(place.id, [pops]);
  pops.set(id, { latitude, longitude, country });
  return id;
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
export function changesOf(key: ResourceKey, wish: Wish, sections: Sections) {
  const stem = key.id
    .replace(/^\*/, "any")
    .replace(/[^a-z\d._-]+/g, "-")
    .replace(/^[._-]+|\.$/g, "");
  const id = freeId(stem || "root", [sections.policies, sections.pools, sections.probes]);
  const known = mapWithPlaces(sections);
  const map = known ?? freeId(BUILTIN_MAP.id, [sections.maps]);
  const atPop = Map.groupBy(wish.addresses, ({ pop }) => pop);
  const endpoints = [...atPop].flatMap(([pop, all]) =>
    all.map(({ address }, i) => [
      `${pop.slice(0, STEM_MAX)}-${i + 1}`,
      { pop, [address.includes(":") ? "v6" : "v4"]: address },
    ]),
  );
  const pool = { ...(wish.probe && { probes: [id] }), endpoints: Object.fromEntries(endpoints) };
  const add = (kind: WrittenSection, own: string, value: unknown): ResourceChange => {
    return { kind, parent: "", id: own, value, ifNoneMatch: "*" };
  };
  const changes: ResourceChange[] = [
    { ...key, value: { policy: id }, ifNoneMatch: "*" },
    // A pick by the client's network would let resolvers reuse an answer only within one /24.
    add("policies", id, { map, pool: id, picker: "random" }),
    add("pools", id, pool),
    ...(wish.probe ? [add("probes", id, wish.probe.value)] : []),
    ...Array.from(wish.pops, ([pop, value]) => add("pops", pop, value)),
    ...(known === undefined ? [add("maps", map, BUILTIN_MAP.value)] : []),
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

function freeId(wanted: string, sections: readonly ReadonlyMap<string, unknown>[]): string {
  const stem = wanted.slice(0, STEM_MAX);
  for (let number = 1; ; number += 1) {
    const id = number === 1 ? stem : `${stem}-${number}`;
    if (!sections.some((taken) => taken.has(id))) return id;
  }
}

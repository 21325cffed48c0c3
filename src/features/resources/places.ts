// SPDX-License-Identifier: Apache-2.0
/**
 * Assigns addresses to POPs, given a city, an airport or a POP id for each, and plans new POPs
 * where none is near. It also generates unused ids for new resources.
 */
import { normaliseAddress } from "../../base/common/address.ts";
import type { FieldError } from "../../runtime/http/problem.ts";
import type { GivenAddress, PlacedAddress } from "../../state/documents/schema-steered-name.ts";
import type { Sections } from "../../steering/resource/overlay/view.ts";
import type { Written } from "../../steering/resource/written.ts";
import { type Gazetteer, kmBetween, type Place } from "./gazetteer.ts";

export interface Placement {
  readonly addresses: readonly PlacedAddress[];
  readonly pops: ReadonlyMap<string, Written>;
}

export type PopPlace = Omit<Place, "id" | "title">;

/**
 * A place within this distance of a POP belongs to it, so a city and its airport are one POP.
 * Kilometres.
 */
const SAME_POP_KM = 30;
/** An id has up to 63 characters, and may get a number. */
const STEM_MAX = 56;

/** Finds or plans the POP of each address. Addresses with errors are left out. */
export function placeAddresses(
  wanted: readonly GivenAddress[],
  { pops: known }: Sections,
  gazetteer: Gazetteer,
): Placement & { readonly errors: readonly FieldError[] } {
  const pops = new Map(known as ReadonlyMap<string, PopPlace>);
  const addresses: PlacedAddress[] = [];
  const errors: FieldError[] = [];

  for (const [i, given] of wanted.entries()) {
    const address = normaliseAddress(given.address.trim());
    if (address === null || addresses.some((placed) => placed.address === address)) {
      const detail = address
        ? `${address} is given twice: remove one.`
        : `${JSON.stringify(given.address)} is not an IP address: write one such as 192.0.2.1.`;
      errors.push({ field: `addresses.${i}.address`, detail });
      continue;
    }

    // The given place is the id of an existing POP (`place` is then null), or a city or an airport.
    // If it is empty, a place is proposed from the address.
    const text = given.place?.trim() ?? "";
    const place = known.has(text) ? null : findPlace(gazetteer, address, text);
    if (typeof place === "string") {
      const error = { field: `addresses.${i}.place`, detail: place };
      errors.push(text === "" ? { ...error, code: "place-required" } : error);
      continue;
    }

    const pop = place === null ? text : findOrAddPop(pops, place);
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
  return { addresses, errors, pops: new Map([...pops].filter(([id]) => !known.has(id))) };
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

function findOrAddPop(pops: Map<string, PopPlace>, place: Place): string {
  const [near] = [...pops]
    .map(([id, pop]) => ({ id, km: kmBetween(pop, place) }))
    .filter(({ km }) => km <= SAME_POP_KM)
    .sort((a, b) => a.km - b.km);
  if (near !== undefined) return near.id;

  const { latitude, longitude, country } = place;
  const id = findFreeResourceId(place.id, [pops]);
  pops.set(id, { latitude, longitude, country });
  return id;
}

export function findFreeResourceId(
  wanted: string,
  sections: readonly ReadonlyMap<string, unknown>[],
): string {
  const stem = wanted.slice(0, STEM_MAX);
  for (let number = 1; ; number += 1) {
    const id = number === 1 ? stem : `${stem}-${number}`;
    if (!sections.some((taken) => taken.has(id))) return id;
  }
}

/**
 * Gives the ids `frankfurt-1`, `frankfurt-2` and so on for the new endpoints of one pool. An id that still has a
 * forced state must count as taken, or a new machine would inherit the drain of an old one.
 */
export function createEndpointNamer(isTaken: (id: string) => boolean): (pop: string) => string {
  const issued = new Set<string>();
  return (pop) => {
    for (let number = 1; ; number += 1) {
      const id = `${pop.slice(0, STEM_MAX)}-${number}`;
      if (issued.has(id) || isTaken(id)) continue;

      issued.add(id);
      return id;
    }
  };
}

export const keyForAddress = (address: string) => (address.includes(":") ? "v6" : "v4");

// SPDX-License-Identifier: Apache-2.0
/** Computes how a plan divides its clients among endpoints and sites. */

import { ANSWERS_MAX } from "../../../base/layout/limits.ts";
import { endpointFlags } from "../../../base/layout/table.ts";
import type { Policy } from "../../resource/types.ts";
import type { IndexedEndpoint } from "../../rules/endpoints.ts";
import { computeBranchParts } from "../../rules/forks.ts";
import type { RegionBranch } from "../../rules/region-plan.ts";

/** A site, which is the part of a pool at one POP, as `pool pop`. */
export type SiteKey = string;

export const toSiteKey = (pool: string, pop: string): SiteKey => `${pool} ${pop}`;

export function splitSiteKey(site: SiteKey): { readonly pop: string; readonly pool: string } {
  const [pool, pop] = site.split(" ");
  return { pop: pop!, pool: pool! };
}

export function addToKeyedSum<K>(sums: Map<K, number>, key: K, amount: number): void {
  sums.set(key, (sums.get(key) ?? 0) + amount);
}

/** The endpoints among which the answers of one family are picked. Many plans share one. */
export interface Choice {
  /** The fraction of the answers that has each endpoint. */
  readonly presence: ReadonlyMap<IndexedEndpoint, number>;
  /** The mean number of endpoints in an answer. A client uses each of them equally. */
  readonly size: number;
  /** The fraction of the clients at each site. */
  readonly sites: ReadonlyMap<SiteKey, number>;
}

/** Each with its fraction of the clients. Only a plan with shares has several for one family. */
export type Choices = readonly { readonly choice: Choice; readonly part: number }[];

export class Spread {
  readonly #findChoices: (family: number) => Choices;
  readonly #byFamily: Choices[] = [];
  #choices: Choices | undefined;
  #sites: ReadonlyMap<SiteKey, number> | undefined;
  #isByFamily: boolean | undefined;

  constructor(findChoices: (family: number) => Choices) {
    this.#findChoices = findChoices;
  }

  /** `family` is one of `endpointFlags`. */
  choicesIn(family: number): Choices {
    this.#byFamily[family] ??= this.#findChoices(family);
    return this.#byFamily[family];
  }

  /** Queries are not counted by type, so A and AAAA count as equally frequent. Other types count only without them. */
  get choices(): Choices {
    if (this.#choices === undefined) {
      const addresses = mixChoices(this.#listAddressChoices(), [1, 1]);
      this.#choices = addresses.length > 0 ? addresses : this.choicesIn(endpointFlags.OTHER);
    }
    return this.#choices;
  }

  /** The fraction of the clients at each site. */
  get sites(): ReadonlyMap<SiteKey, number> {
    this.#sites ??= sumSites(this.choices);
    return this.#sites;
  }

  /** Whether IPv4 or IPv6 lacks a site that the other has. */
  get isByFamily(): boolean {
    this.#isByFamily ??= this.#listAddressChoices().some(
      (choices) => choices.length > 0 && sumSites(choices).size < this.sites.size,
    );
    return this.#isByFamily;
  }

  #listAddressChoices(): Choices[] {
    return [this.choicesIn(endpointFlags.V4), this.choicesIn(endpointFlags.V6)];
  }
}

/** The spread of clients that get no endpoint. */
export const NOWHERE = new Spread(() => []);

/** The spread of a plan with shares, from that of each branch. */
export function mixSpreads(branches: readonly RegionBranch[], spreads: readonly Spread[]): Spread {
  return new Spread((family) =>
    mixChoices(
      spreads.map((spread) => spread.choicesIn(family)),
      computeBranchParts(branches, family),
    ),
  );
}

export function createChoice(
  weights: ReadonlyMap<IndexedEndpoint, number>,
  options: Pick<Policy, "picker" | "answers">,
): Choice {
  const presence = computePresence(weights, options);
  const size = presence.values().reduce((sum, part) => sum + part, 0);
  const sites = new Map<SiteKey, number>();
  for (const [{ pool, pop }, part] of presence)
    addToKeyedSum(sites, toSiteKey(pool, pop.id), part / size);
  return { presence, size, sites };
}

/**
 * Follows the pickers of src/serving/answer/choose.ts. With several answers the places are divided by weight, and no
 * endpoint gets more than one. Example: weights 8, 1 and 1 with two answers give 1, 0.5 and 0.5.
 */
function computePresence(
  weights: ReadonlyMap<IndexedEndpoint, number>,
  { picker, answers }: Pick<Policy, "picker" | "answers">,
): ReadonlyMap<IndexedEndpoint, number> {
  const heaviestFirst = [...weights].sort(([, a], [, b]) => b - a);
  if (picker === "independent") {
    const heaviest = heaviestFirst[0]![1];
    return new Map(heaviestFirst.map(([endpoint, weight]) => [endpoint, weight / heaviest]));
  }

  let places = Math.min(picker === "all" ? ANSWERS_MAX : answers, weights.size);
  let weightLeft = heaviestFirst.reduce((sum, [, weight]) => sum + weight, 0);
  const presence = new Map<IndexedEndpoint, number>();
  for (const [endpoint, weight] of heaviestFirst) {
    const part = Math.min(1, (places * weight) / weightLeft);
    presence.set(endpoint, part);
    if (part < 1) continue;

    places -= 1;
    weightLeft -= weight;
  }
  return presence;
}

/** Combines lists in proportion to their weights. The weight of an empty list goes to the others. */
function mixChoices(lists: readonly Choices[], weights: readonly number[]): Choices {
  const total = weights.reduce((sum, weight, i) => sum + (lists[i]!.length > 0 ? weight : 0), 0);
  const mixed: Choices[number][] = [];
  weights.forEach((weight, i) => {
    if (weight === 0) return;
    for (const { choice, part } of lists[i]!) mixed.push({ choice, part: (part * weight) / total });
  });
  return mixed;
}

function sumSites(choices: Choices): ReadonlyMap<SiteKey, number> {
  if (choices.length === 1) return choices[0]!.choice.sites;

  const sites = new Map<SiteKey, number>();
  for (const { choice, part } of choices) {
    for (const [site, sitePart] of choice.sites) addToKeyedSum(sites, site, part * sitePart);
  }
  return sites;
}

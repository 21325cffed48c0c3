// SPDX-License-Identifier: Apache-2.0
/**
 * Simulates the functions that PowerDNS offers to LUA records. One run of a script takes place in a
 * `World`, which fixes the client, the addresses that are down, and the outcome of the random
 * choice (the draw). The run records which checks and which draw the script used.
 */
import * as z from "zod";
import { addressText } from "../../../../base/common/address.ts";
import { parseAddress } from "../../../../steering/geo/prefix.ts";
import { parsePdnsNetmask, type Question, Unconvertible } from "../clients.ts";
import { type Checked, convertPortCheck, convertUrlCheck, type Options } from "./checks.ts";

/**
 * How a value is chosen: at random, by a hash of the client (`sticky`), by a hash of the name, or
 * by distance.
 */
export type DrawKind = "random" | "sticky" | "name" | "nearest";

export interface Draw {
  readonly kind: DrawKind;
  /** One for each outcome. */
  readonly weights: readonly number[];
}

export interface World {
  /**
   * Tests the client: returns the code of its place, or whether it is in the given networks or AS
   * numbers.
   */
  ask(question: Question): string | boolean;
  isUp(address: string): boolean;
  /** Index into the weights of the draw. */
  readonly outcome: number;
  /** Returns the scripts of a name in the zone. */
  include(name: string): readonly string[];
  /** The default interval of health checks, as pdns.conf writes it. */
  readonly intervalSecs: string;
  /** This field and those below are filled by the run. */
  draw: Draw | null;
  /** The health check of each address. */
  readonly checked: Map<string, Checked>;
  /** How the conversion differs from the script, as texts for notes. */
  readonly differences: Set<string>;
}

const URL_CHECK =
  "its probe follows redirects only to the same host, and accepts any status from 200 to 299";

type Result = string | boolean | readonly string[];

/** Lua has one kind of table, and an empty one arrives as a list. */
const tableOf = <T>(value: z.ZodType<T>) =>
  z.preprocess((table) => (String(table) === "" ? {} : table), z.record(z.string(), value));
const texts = z.array(z.string());
const oneOrMore = z.union([z.string().transform((text) => [text]), texts]);
const address = z.string().transform(normalizeAddressText);
const addresses = z.array(address);
/** Lists of addresses in failover order. A flat list counts as one. */
const sets = z.union([z.array(addresses), addresses.transform((list) => [list])]);
/** Numbers arrive from Lua as text. */
const wholeNumber = z.coerce.number<string>().transform(Math.trunc).pipe(z.int().nonnegative());
const weighted = z.array(z.tuple([wholeNumber, z.string()]));
const options = tableOf(z.unknown())
  .transform((all) => Object.entries(all).map(([key, value]) => [key, String(value)] as const))
  .transform((entries): Options => Object.fromEntries(entries))
  .optional();

/**
 * Normalizes an address, since addresses are compared as text. Any other text is returned
 * unchanged.
 */
export function normalizeAddressText(text: string): string {
  const parsed = parseAddress(text);
  return parsed === null ? text : addressText(parsed.octets);
}

/** Defines a function by the shape of its argument list, and its behaviour. */
function defineFunction<T>(shape: z.ZodType<T>, run: (world: World, args: T) => Result) {
  return (world: World, args: readonly unknown[], name: string): Result => {
    const { data, error } = shape.safeParse(args);
    if (error !== undefined) throw new Unconvertible(`${name} has wrong arguments`);
    return run(world, data);
  };
}

/** `place` is 0 for the continent, 1 for the country, 2 for the region. */
const definePlaceTest = (place: 0 | 1 | 2) =>
  defineFunction(z.tuple([oneOrMore]), ({ ask }, [codes]) => {
    const clientCode = ask({ place });
    return codes.some((code) => code.toLowerCase() === clientCode);
  });
const definePlaceCode = (place: 0 | 1 | 2) => (world: World) =>
  String(world.ask({ place })).replace(/^unknown$/, "--");
const definePicker = (kind: DrawKind) =>
  defineFunction(z.tuple([texts]), (world, [values]) => pick(world, kind, values));
const defineWeightedPicker = (kind: DrawKind) =>
  defineFunction(z.tuple([weighted]), (world, [pairs]) => {
    // A value with weight 0 is never chosen, even if all others fail.
    const drawn = pairs.filter(([weight]) => weight > 0);
    const values = drawn.map(([, value]) => value);
    const weights = drawn.map(([weight]) => weight);
    return pick(world, kind, values, weights);
  });

export const FUNCTIONS: Readonly<
  Record<string, (world: World, args: readonly unknown[], name: string) => Result>
> = {
  continent: definePlaceTest(0),
  country: definePlaceTest(1),
  region: definePlaceTest(2),
  continentCode: definePlaceCode(0),
  countryCode: definePlaceCode(1),
  regionCode: definePlaceCode(2),
  asnum: defineFunction(z.tuple([oneOrMore]), ({ ask }, [numbers]) =>
    ask({ asns: numbers.map(Number).filter((number) => number > 0) }),
  ),
  netmask: defineFunction(z.tuple([texts]), ({ ask }, [list]) =>
    ask({ networks: list.map(parsePdnsNetmask) }),
  ),
  view: defineFunction(z.tuple([z.array(z.tuple([texts, texts]))]), (world, [rules]) =>
    chooseView(world, rules),
  ),
  all: defineFunction(z.tuple([texts.min(1)]), (_, [values]) => values),
  pickrandom: definePicker("random"),
  pickhashed: definePicker("sticky"),
  pickclosest: definePicker("nearest"),
  pickwrandom: defineWeightedPicker("random"),
  pickwhashed: defineWeightedPicker("sticky"),
  pickchashed: defineWeightedPicker("sticky"),
  picknamehashed: defineWeightedPicker("name"),
  pickrandomsample: defineFunction(
    z.tuple([wholeNumber, texts.min(1)]),
    (world, [count, values]) => {
      if (count >= values.length) return values;
      // Simulate the sample by `count` consecutive values from a drawn start, wrapping around. Each
      // value then occurs in equally many outcomes.
      const first = pick(world, "random", [...values.keys()]);
      return [...values, ...values].slice(first, first + count);
    },
  ),
  ifportup: defineFunction(
    z.tuple([wholeNumber, sets, options]),
    (world, [port, lists, callOptions]) => {
      const check = convertPortCheck(port, { interval: world.intervalSecs, ...callOptions });
      return selectHealthy(world, lists, () => check, callOptions);
    },
  ),
  ifurlup: defineFunction(
    z.tuple([z.string(), sets, options]),
    (world, [url, lists, callOptions]) => {
      world.differences.add(URL_CHECK);
      const check = convertUrlCheck(url, { interval: world.intervalSecs, ...callOptions });
      return selectHealthy(world, lists, () => check, callOptions);
    },
  ),
  /**
   * Each table maps addresses to the URLs that tell their health. `true` marks such an external
   * check.
   */
  ifurlextup: defineFunction(
    z.tuple([z.array(tableOf(z.string())), options]),
    (world, [tables, callOptions]) => {
      const urls = new Map(
        tables.flatMap(Object.entries).map(([target, url]) => [normalizeAddressText(target), url]),
      );
      const lists = tables.map((table) => Object.keys(table).map(normalizeAddressText));
      world.differences.add(URL_CHECK);
      const checkOptions = { interval: world.intervalSecs, ...callOptions };
      return selectHealthy(
        world,
        lists,
        (target) => convertUrlCheck(urls.get(target)!, checkOptions, true),
        callOptions,
      );
    },
  ),
  include: defineFunction(z.tuple([z.string()]), (world, [name]) => world.include(name)),
};

/**
 * Records the draw in the world, and returns the value for the world's outcome. A run may draw only
 * once.
 */
function pick<T>(
  world: World,
  kind: DrawKind,
  values: readonly T[],
  weights: readonly number[] = values.map(() => 1),
): T {
  if (values.length === 0) throw new Unconvertible("it picks from an empty list");
  // With only one distinct value there is nothing to draw.
  if (new Set(values).size === 1) return values[0]!;
  if (world.draw !== null) throw new Unconvertible("it picks more than once for one answer");

  world.draw = { kind, weights };
  return values[world.outcome]!;
}

/**
 * Simulates `view`. Each rule is a list of networks and a list of values. The first rule that has
 * the client gives one of its values at random.
 */
function chooseView(world: World, rules: readonly (readonly [string[], string[]])[]): Result {
  const matching = rules.find(([list]) => world.ask({ networks: list.map(parsePdnsNetmask) }));
  if (matching !== undefined) return pick(world, "random", matching[1]);

  // A resolver retries after SERVFAIL, perhaps over IPv4, but would cache an empty answer. So the
  // view for a whole address family is used, if there is one.
  const fallback = rules.find(([list]) =>
    list.some((netmask) => parsePdnsNetmask(netmask).length === 0),
  );
  const newAnswer = fallback === undefined ? "no data" : `the answer for ${fallback[0].join(", ")}`;
  world.differences.add(`clients that match no view got SERVFAIL, and now get ${newAnswer}`);
  return fallback === undefined ? [] : pick(world, "random", fallback[1]);
}

/**
 * The kinds of draw for the option `selector`. Any other, except `all` and `empty`, counts as
 * random.
 */
const SELECTORS: ReadonlyMap<string, DrawKind> = new Map([
  ["hashed", "sticky"],
  ["pickclosest", "nearest"],
]);
const IGNORED_OPTIONS = ["source", "headers"];

/**
 * The common part of the `if…up` functions: records the checks, and selects from the first list
 * that has an address up, by the option `selector`. If none is up, `backupSelector` selects from
 * all addresses.
 */
function selectHealthy(
  world: World,
  lists: readonly (readonly string[])[],
  checkOf: (address: string) => Checked,
  callOptions: Options = {},
): Result {
  for (const target of lists.flat()) {
    const [check, earlierCheck] = [checkOf(target), world.checked.get(target)];
    if (parseAddress(target) === null) throw new Unconvertible(`${target} is not a plain address`);
    if (
      earlierCheck !== undefined &&
      earlierCheck !== check &&
      JSON.stringify(earlierCheck) !== JSON.stringify(check)
    ) {
      throw new Unconvertible(`it has several checks for ${target}`);
    }
    world.checked.set(target, check);
  }

  for (const name of IGNORED_OPTIONS.filter((option) => option in callOptions)) {
    world.differences.add(`the option ${name} of its health check is ignored`);
  }

  const up = lists.map((list) => list.filter(world.isUp)).find(({ length }) => length > 0);
  const selector = callOptions[up === undefined ? "backupSelector" : "selector"] ?? "random";
  if (selector === "empty") return [];
  const candidates = up ?? lists.flat();
  if (selector === "all") return candidates;
  return [pick(world, SELECTORS.get(selector) ?? "random", candidates)];
}

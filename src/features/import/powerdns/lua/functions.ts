// SPDX-License-Identifier: Apache-2.0
/**
 * The functions that PowerDNS gives to LUA records, for one run in a made-up world: a client, the
 * addresses that are down, and the outcome of the draw. The run records what the script used.
 */
import * as z from "zod";
import { addressText } from "../../../../base/common/address.ts";
import { parseAddress } from "../../../../steering/geo/prefix.ts";
import { netmaskOf, type Question, Unconvertible } from "../clients.ts";
import { type Checked, type Options, portCheck, urlCheck } from "./checks.ts";

export type DrawKind = "random" | "sticky" | "name" | "nearest";

export interface Draw {
  readonly kind: DrawKind;
  /** One for each outcome. */
  readonly weights: readonly number[];
}

export interface World {
  ask(question: Question): string | boolean;
  isUp(address: string): boolean;
  /** Index into the weights of the draw. */
  readonly outcome: number;
  /** The scripts of a name in the zone. */
  include(name: string): readonly string[];
  readonly intervalSecs: string;
  /** What the run has found. */
  draw: Draw | null;
  readonly checked: Map<string, Checked>;
  readonly differences: Set<string>;
}

type Result = string | boolean | readonly string[];

/** Lua has one kind of table, and an empty one arrives as a list. */
const tableOf = <T>(value: z.ZodType<T>) =>
  z.preprocess((one) => (String(one) === "" ? {} : one), z.record(z.string(), value));
const texts = z.array(z.string());
const oneOrMore = z.union([z.string().transform((one) => [one]), texts]);
const address = z.string().transform(plainAddress);
const addresses = z.array(address);
const sets = z.union([z.array(addresses), addresses.transform((one) => [one])]);
const whole = z.coerce.number<string>().transform(Math.trunc).pipe(z.int().nonnegative());
const weighted = z.array(z.tuple([whole, z.string()]));
const options = tableOf(z.unknown())
  .transform((all) => Object.entries(all).map(([key, value]) => [key, String(value)] as const))
  .transform((entries): Options => Object.fromEntries(entries))
  .optional();

/** Addresses are compared as text. Other text stays as it is. */
export function plainAddress(text: string): string {
  const parsed = parseAddress(text);
  return parsed === null ? text : addressText(parsed.octets);
}

function define<T>(shape: z.ZodType<T>, run: (world: World, args: T) => Result) {
  return (world: World, args: readonly unknown[], name: string): Result => {
    const { data, error } = shape.safeParse(args);
    if (error !== undefined) throw new Unconvertible(`${name} has wrong arguments`);
    return run(world, data);
  };
}

const isAt = (place: 0 | 1 | 2) =>
  define(z.tuple([oneOrMore]), ({ ask }, [codes]) => {
    const own = ask({ place });
    return codes.some((code) => code.toLowerCase() === own);
  });
const codeOf = (place: 0 | 1 | 2) => (world: World) =>
  String(world.ask({ place })).replace(/^unknown$/, "--");
const picker = (kind: DrawKind) =>
  define(z.tuple([texts]), (world, [values]) => pick(world, kind, values));
const weightedPicker = (kind: DrawKind) =>
  define(z.tuple([weighted]), (world, [pairs]) => {
    // A weight of 0 is never drawn, whatever fails.
    const drawn = pairs.filter(([weight]) => weight > 0);
    const values = drawn.map(([, value]) => value);
    const weights = drawn.map(([weight]) => weight);
    return pick(world, kind, values, weights);
  });

export const FUNCTIONS: Readonly<
  Record<string, (world: World, args: readonly unknown[], name: string) => Result>
> = {
  continent: isAt(0),
  country: isAt(1),
  region: isAt(2),
  continentCode: codeOf(0),
  countryCode: codeOf(1),
  regionCode: codeOf(2),
  asnum: define(z.tuple([oneOrMore]), ({ ask }, [numbers]) =>
    ask({ asns: numbers.map(Number).filter((one) => one > 0) }),
  ),
  netmask: define(z.tuple([texts]), ({ ask }, [list]) => ask({ networks: list.map(netmaskOf) })),
  view: define(z.tuple([z.array(z.tuple([texts, texts]))]), (world, [rules]) => view(world, rules)),
  all: define(z.tuple([texts.min(1)]), (_, [values]) => values),
  pickrandom: picker("random"),
  pickhashed: picker("sticky"),
  pickclosest: picker("nearest"),
  pickwrandom: weightedPicker("random"),
  pickwhashed: weightedPicker("sticky"),
  pickchashed: weightedPicker("sticky"),
  picknamehashed: weightedPicker("name"),
  pickrandomsample: define(z.tuple([whole, texts.min(1)]), (world, [count, values]) => {
    if (count >= values.length) return values;
    const first = pick(world, "random", [...values.keys()]);
    return [...values, ...values].slice(first, first + count);
  }),
  ifportup: define(z.tuple([whole, sets, options]), (world, [port, lists, own]) => {
    const check = portCheck(port, { interval: world.intervalSecs, ...own });
    return ifUp(world, lists, () => check, own);
  }),
  ifurlup: define(z.tuple([z.string(), sets, options]), (world, [url, lists, own]) => {
    const check = urlCheck(url, { interval: world.intervalSecs, ...own });
    return ifUp(world, lists, () => check, own);
  }),
  ifurlextup: define(z.tuple([z.array(tableOf(z.string())), options]), (world, [tables, own]) => {
    const urls = new Map(
      tables.flatMap(Object.entries).map(([to, url]) => [plainAddress(to), url]),
    );
    const lists = tables.map((table) => Object.keys(table).map(plainAddress));
    const all = { interval: world.intervalSecs, ...own };
    return ifUp(world, lists, (to) => urlCheck(urls.get(to)!, all, true), own);
  }),
  include: define(z.tuple([z.string()]), (world, [name]) => world.include(name)),
};

function pick<T>(
  world: World,
  kind: DrawKind,
  values: readonly T[],
  weights: readonly number[] = values.map(() => 1),
): T {
  if (values.length === 0) throw new Unconvertible("it picks from an empty list");
  if (new Set(values).size === 1) return values[0]!;
  if (world.draw !== null) throw new Unconvertible("it picks more than once for one answer");
  world.draw = { kind, weights };
  return values[world.outcome]!;
}

function view(world: World, rules: readonly (readonly [string[], string[]])[]): Result {
  const own = rules.find(([list]) => world.ask({ networks: list.map(netmaskOf) }));
  if (own !== undefined) return pick(world, "random", own[1]);
  // Resolvers try again after SERVFAIL, perhaps over IPv4, but would keep an empty answer.
  const other = rules.find(([list]) => list.some((one) => netmaskOf(one).length === 0));
  const now = other === undefined ? "no data" : `the answer for ${other[0].join(", ")}`;
  world.differences.add(`clients that match no view got SERVFAIL, and now get ${now}`);
  return other === undefined ? [] : pick(world, "random", other[1]);
}

const SELECTORS: ReadonlyMap<string, DrawKind> = new Map([
  ["hashed", "sticky"],
  ["pickclosest", "nearest"],
]);
const IGNORED_OPTIONS = ["source", "headers"];

function ifUp(
  world: World,
  lists: readonly (readonly string[])[],
  checkOf: (address: string) => Checked,
  own: Options = {},
): Result {
  for (const one of lists.flat()) {
    const [check, before] = [checkOf(one), world.checked.get(one)];
    if (parseAddress(one) === null) throw new Unconvertible(`${one} is not a plain address`);
    if (
      before !== undefined &&
      before !== check &&
      JSON.stringify(before) !== JSON.stringify(check)
    ) {
      throw new Unconvertible(`it has several checks for ${one}`);
    }
    world.checked.set(one, check);
  }
  for (const name of IGNORED_OPTIONS.filter((one) => one in own)) {
    world.differences.add(`the option ${name} of its health check is ignored`);
  }
  const up = lists.map((list) => list.filter(world.isUp)).find(({ length }) => length > 0);
  const selector = own[up === undefined ? "backupSelector" : "selector"] ?? "random";
  if (selector === "empty") return [];
  const candidates = up ?? lists.flat();
  if (selector === "all") return candidates;
  return [pick(world, SELECTORS.get(selector) ?? "random", candidates)];
}

// SPDX-License-Identifier: Apache-2.0
/**
 * The table of all options of a policy. Each row has the schema of its option, and lists what the
 * option affects.
 *
 * The planning threads must not load schemas. So `npm run gen` derives lists from these rows and
 * writes them to gen/policy-options.ts, which other code imports.
 */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { ANSWERS_MAX, SPREAD_MAX } from "../../../base/layout/limits.ts";
import {
  decimal,
  flag,
  idField,
  integer,
  oneOf,
  reference,
  referenceList,
  text,
} from "../fields.ts";
import { rowField, sharesField, stepsField } from "./schema-shares.ts";

export interface PolicyOption {
  readonly field: z.ZodType;
  /**
   * Where the option has an effect. Elsewhere it causes a warning.
   * - `pools`: in a policy that lists pools.
   * - `list`: also in a policy that lists only other policies.
   * - `name`: in the policy that a steered name uses directly.
   */
  readonly scope: "pools" | "list" | "name";
  /**
   * First, what an edit of it renews:
   * - `table`: the table and the plans. This is always safe.
   * - `ttls`: only the TTLs in plans, without a new table.
   *
   * Then what else depends on it:
   * - `aliases`: it is a TTL, which an ALIAS to a steered name lowers to its own.
   * - `signing`: it is a TTL that may be the highest of an answer, so signatures must allow it.
   * - `checks`: checks of other rows read it, so an edit of it checks the whole configuration.
   *   The scope `name` implies this.
   */
  readonly affects: readonly ["table" | "ttls", ...("aliases" | "signing" | "checks")[]];
  /**
   * The option has no effect, and causes a warning, without `order: nearest` or without the scorer
   * `geo-latency-inverse`.
   */
  readonly needs?: "nearest" | "inverse";
}

/** A week. RFC 2181 §8 would allow 68 years; a steered answer that old is a mistake. */
const TTL_SECS_MAX = 604_800;
const DAY_SECS = 86_400;

const stickyFields = deferStrictObject(() => ({
  v4: integer({
    min: 0,
    max: 32,
    unit: "bits",
    doc: "Prefix length of IPv4 networks. All clients of a network get the same answer.",
  }).default(24),
  v6: integer({
    min: 0,
    max: 64,
    unit: "bits",
    doc: "Prefix length of IPv6 networks. All clients of a network get the same answer.",
  }).default(56),
})).meta({ description: "Size of the networks whose clients get the same answer." });

const ttl = (doc: string) => integer({ min: 0, max: TTL_SECS_MAX, unit: "seconds", doc });
const duration = (doc: string) => integer({ min: 0, max: DAY_SECS, unit: "seconds", doc });

/** In the order of the reference page. */
export const listPolicyOptions = () =>
  ({
    map: {
      field: reference("Map that locates the clients. Not needed if there is only one.").optional(),
      scope: "list",
      affects: ["table", "checks"],
    },
    match: {
      field: z
        .record(text({ max: 200, doc: "Location." }), rowField("Pools in failover order."))
        .optional()
        .meta({
          description:
            "Pools of each region, in failover order. Regions are locations such as `EU/DE`, and `net/<id>`, `asn/<id>` and `default`. `policy:<id>` in a list stands for the answer of that policy, and `{ own: 90, rented: 10 }` for shares.",
        }),
      scope: "list",
      affects: ["table", "checks"],
    },
    pool: {
      field: reference("Pool for all clients. Short for `match` with only `default`.").optional(),
      scope: "list",
      affects: ["table", "checks"],
    },
    pools: {
      field: stepsField("Pools for all clients, in failover order.").optional(),
      scope: "list",
      affects: ["table", "checks"],
    },
    shares: {
      field: sharesField(
        "Pools or policies that share all clients, such as `{ own: 90%, rented: 10% }`. 0 is a standby. Short for `pools` with these shares as its only entry.",
      ).optional(),
      scope: "list",
      affects: ["table"],
    },
    overflow: {
      field: referenceList(
        "With `shares`: pools or policies, in order, that take clients when a branch is full or all branches are down.",
      ).optional(),
      scope: "list",
      affects: ["table"],
    },
    order: {
      field: oneOf(
        ["nearest", "weight"],
        "`nearest`: clients get the nearest POP of a pool. `weight`: all endpoints of a pool share the clients by weight.",
      ).default("nearest"),
      scope: "pools",
      affects: ["table"],
    },
    spread: {
      field: integer({
        min: 1,
        max: SPREAD_MAX,
        unit: "POPs",
        doc: "With `nearest`: number of nearest POPs that share the clients of a region.",
      }).default(1),
      scope: "pools",
      affects: ["table"],
      needs: "nearest",
    },
    skip: {
      field: integer({
        min: 0,
        max: 7,
        unit: "POPs",
        doc: "With `nearest`: number of best POPs that are left out of answers. Use it for a second name that clients try when the first one fails.",
      }).optional(),
      scope: "list",
      affects: ["table"],
      needs: "nearest",
    },
    toleranceRatio: {
      field: decimal({
        min: 0,
        max: 10,
        doc: "With `nearest`: distances within this fraction of the best count as equal.",
      }).default(0.05),
      scope: "pools",
      affects: ["table"],
      needs: "nearest",
    },
    preset: {
      field: oneOf(
        ["nearest", "fastest", "spread", "least-loaded", "wrr", "top3-rotate"],
        "How POPs are compared and clients are shared. Each preset stands for a `scorer` and an `allocator`.",
      ).optional(),
      scope: "pools",
      affects: ["table"],
      needs: "nearest",
    },
    scorer: {
      field: oneOf(
        ["distance", "rtt", "health-latency", "geo-latency-inverse", "static"],
        "How the POPs of a pool are compared for a region; `distance` if neither this nor `preset` is given.",
      ).optional(),
      scope: "pools",
      affects: ["table"],
      needs: "nearest",
    },
    allocator: {
      field: oneOf(
        ["water-fill", "top1", "top3-rotate", "wrr", "least-loaded", "wrr-least-loaded"],
        "How clients are shared among the POPs of a pool. `water-fill` fills the best one up to its limit, and then the next.",
      ).optional(),
      scope: "pools",
      affects: ["table"],
      needs: "nearest",
    },
    strategy: {
      field: idField
        .optional()
        .meta({ description: "Strategy that scores the POPs: a file in `node.strategies`." }),
      scope: "pools",
      affects: ["table"],
      needs: "nearest",
    },
    distanceWeight: {
      field: decimal({
        min: 0,
        max: 1,
        doc: "Weight of the distance in the scorer `geo-latency-inverse`; 0.4 if not given.",
      }).optional(),
      scope: "pools",
      affects: ["table"],
      needs: "inverse",
    },
    latencyWeight: {
      field: decimal({
        min: 0,
        max: 1,
        doc: "Weight of the latency in the scorer `geo-latency-inverse`; 0.6 if not given.",
      }).optional(),
      scope: "pools",
      affects: ["table"],
      needs: "inverse",
    },
    raw: {
      field: flag(
        "The scorer `geo-latency-inverse` adds `distanceWeight` ÷ kilometres and `latencyWeight` ÷ milliseconds as they are, instead of comparing each with the best POP.",
      ).optional(),
      scope: "pools",
      affects: ["table"],
      needs: "inverse",
    },
    picker: {
      field: oneOf(
        ["rendezvous", "wrr", "random", "independent", "all", "name"],
        "How an endpoint is chosen if several are equally good.",
      ).default("rendezvous"),
      scope: "pools",
      affects: ["table"],
    },
    machines: {
      field: integer({
        min: 1,
        max: ANSWERS_MAX,
        doc: "With `picker: name`: number of endpoints of a POP that one name uses; 2 if not given.",
      }).optional(),
      scope: "pools",
      affects: ["table"],
    },
    answers: {
      field: integer({
        min: 1,
        max: ANSWERS_MAX,
        doc: "Maximum number of records in an answer.",
      }).default(1),
      scope: "pools",
      affects: ["table"],
    },
    allDown: {
      field: oneOf(
        ["all", "none", "servfail"],
        "Answer when all endpoints of the policy are down. `all`: as if all were up. `none`: no data. `servfail`: SERVFAIL.",
      ).default("all"),
      scope: "name",
      affects: ["table"],
    },
    families: {
      field: oneOf(
        ["apart", "together"],
        "If not given, a serving pool without IPv6 or IPv4 gives no such address. `apart`: the next pool or another share gives it. `together`: A and AAAA also come from one POP, while one works in both.",
      ).optional(),
      scope: "list",
      affects: ["table"],
    },
    fence: {
      field: z.boolean().default(false).meta({
        description:
          "Never send the clients of one `match` rule to the pools of another rule, even if all their own endpoints are down.",
        "x-type": "true or false",
      }),
      scope: "list",
      affects: ["table"],
    },
    learn: {
      field: oneOf(
        ["on", "preview", "off"],
        "`on`: find the fastest POP of each region, and use it. Where agents report latencies, up to 1.6 % of a region's networks try other POPs. `preview`: try and measure, but move no region. `off` if not given.",
      ).optional(),
      scope: "pools",
      affects: ["table", "checks"],
    },
    moveMaxRatio: {
      field: decimal({
        min: 0.001,
        max: 1,
        doc: "Largest fraction of a region's clients that may move to another working POP in a minute, for any reason; all if not given.",
      }).optional(),
      scope: "pools",
      affects: ["table"],
    },
    popsOutMax: {
      field: integer({
        min: 1,
        max: 1000,
        unit: "POPs",
        doc: "Commands do not take more POPs than this out of service at a time, unless they use --force.",
      }).optional(),
      scope: "list",
      affects: ["table"],
    },
    ttlSecs: {
      field: ttl("TTL in normal operation.").default(300),
      scope: "pools",
      affects: ["ttls", "aliases", "signing"],
    },
    ttlDegradedSecs: {
      field: ttl("TTL after an endpoint fails at a POP that the clients use.").default(60),
      scope: "pools",
      affects: ["ttls", "aliases"],
    },
    ttlMinSecs: {
      field: ttl(
        "Lowest TTL. The TTL is lowered before an endpoint's `active` takes it out of service, and to match the TTL of a `host`; `ttlDegradedSecs` if not given.",
      ).optional(),
      scope: "pools",
      affects: ["ttls", "aliases"],
    },
    ttlMaxSecs: {
      field: ttl(
        "Highest TTL while no endpoint fails. The TTL doubles with each hour in which all probes pass, and with each minute in which the server gets more queries than it can answer. `ttlSecs` if not given.",
      ).optional(),
      scope: "pools",
      affects: ["ttls", "aliases", "signing"],
    },
    ttlHoldSecs: {
      field: duration("How long `ttlDegradedSecs` applies after a recovery.").default(120),
      scope: "pools",
      affects: ["ttls"],
    },
    slowStartSecs: {
      field: duration("Time from the recovery of an endpoint to its full weight.").default(60),
      scope: "pools",
      affects: ["table"],
    },
    sticky: {
      /**
       * `prefault` parses `{}` if the option is missing, so the defaults of `v4` and `v6` apply.
       */
      field: stickyFields.prefault({}),
      scope: "name",
      affects: ["table"],
    },
    client: {
      field: oneOf(
        ["ecs", "resolver", "site"],
        "How the client is located. `ecs`: the client subnet of the query, or the resolver if there is none. `resolver`: always the resolver. `site`: the client subnet, or the location of this server (`node.location`) if there is none.",
      ).default("ecs"),
      scope: "name",
      affects: ["table"],
    },
    negativeTtlSecs: {
      field: ttl("Largest TTL of a negative answer for a steered name.").default(5),
      scope: "name",
      affects: ["table"],
    },
  }) satisfies Record<string, PolicyOption>;

/** Extracts the schemas from a table of options, as the shape of a zod object. */
export function takeFields<Options extends Record<string, PolicyOption>>(options: Options) {
  const fields = Object.entries(options).map(([key, { field }]) => [key, field]);
  return Object.fromEntries(fields) as { [Key in keyof Options]: Options[Key]["field"] };
}

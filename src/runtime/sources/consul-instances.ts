// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the reply of Consul's `/v1/health/service/:name` to targets: the addresses, weights and
 * labels from which a pool's endpoints are made.
 */
import * as z from "zod";
import type { Target } from "../../steering/discovery/types.ts";
import type { ConsulLookup } from "../../steering/resource/listings.ts";
import { quoted } from "./http.ts";
import { listOf, type Mapping, mapping, requireShape } from "./shapes.ts";
import {
  checkTargetCount,
  joinLocations,
  parseTargetLocation,
  pickLabels,
  prefixedLabels,
} from "./targets.ts";

const instance = z.object({
  Node: z.object({
    Node: z.string(),
    Address: z.string(),
    Datacenter: z.string().optional(),
    TaggedAddresses: mapping,
    Meta: mapping,
  }),
  Service: z.object({
    ID: z.string(),
    Address: z.string().optional(),
    Port: z.int().optional(),
    Tags: listOf(z.string()),
    TaggedAddresses: mapping,
    Meta: mapping,
    Weights: z.object({ Passing: z.number(), Warning: z.number() }).nullish(),
  }),
  Checks: listOf(z.object({ Status: z.string() })),
});
type Instance = z.infer<typeof instance>;
const instances = listOf(instance);

const taggedAddress = z.object({ Address: z.string(), Port: z.int().optional() });

export interface Instances {
  /** The number of instances, including those left out. */
  readonly count: number;
  readonly targets: readonly Target[];
  readonly warning?: string;
}

/** Anybody may register an instance, so one without an address is only left out with a warning. */
export function readInstances(value: unknown, lookup: ConsulLookup): Instances {
  if (!Array.isArray(value)) throw new Error("the reply is not a list of instances");
  checkTargetCount(value.length);

  const allInstances = requireShape(instances, value);
  const scale = chooseWeightScale(allInstances);
  const targets: Target[] = [];
  const skippedIds: string[] = [];
  for (const entry of allInstances) {
    const id = `${entry.Service.ID}.${entry.Node.Node}`;
    const location = locateInstance(entry, lookup.taggedAddress);
    if (location === null) skippedIds.push(id);
    else targets.push({ id, ...location, ...describeInstance(entry, lookup, scale) });
  }
  if (skippedIds.length === 0) return { count: allInstances.length, targets };

  const addressKind = lookup.taggedAddress === "" ? "valid" : lookup.taggedAddress;
  const warning = `instances without a ${addressKind} address are left out: ${skippedIds.length}, such as ${quoted(skippedIds[0]!)}`;
  return { count: allInstances.length, targets, warning };
}

/**
 * How Consul's weights are used: ignored, as factors of Azimuth's weight, or as Azimuth's weights.
 */
type WeightScale = "none" | "relative" | "absolute";

/** If any instance has at least this weight, all weights are taken as absolute. */
const ABSOLUTE_FROM = 100;

/**
 * Consul's default weight of 1 would be negligible next to Azimuth's default. So where it occurs
 * among small weights, it stands for Azimuth's default.
 */
function chooseWeightScale(allInstances: readonly Instance[]): WeightScale {
  const weights = allInstances.map(({ Service }) => Service.Weights ?? { Passing: 1, Warning: 1 });
  if (weights.every(({ Passing, Warning }) => Passing === 1 && Warning === 1)) return "none";
  const passing = weights.map(({ Passing }) => Passing);
  const isRelative = passing.includes(1) && passing.every((weight) => weight < ABSOLUTE_FROM);
  return isRelative ? "relative" : "absolute";
}

/**
 * Returns the address and port of an instance, from the tagged addresses if `tag` is set; null
 * without a valid one.
 */
function locateInstance({ Node, Service }: Instance, tag: string) {
  let addresses: readonly z.infer<typeof taggedAddress>[] = [
    { Address: Service.Address || Node.Address },
  ];
  if (tag !== "") {
    const keys = [tag, `${tag}_ipv4`, `${tag}_ipv6`];
    addresses = keys.flatMap(
      (key) => taggedAddress.safeParse(Service.TaggedAddresses?.[key]).data ?? [],
    );
    // Fall back to the node's addresses, unless the service has its own address, as a container
    // does.
    if (addresses.length === 0 && (Service.Address || Node.Address) === Node.Address) {
      const nodeAddresses = keys.map((key) => Node.TaggedAddresses?.[key]);
      addresses = nodeAddresses.flatMap((address) =>
        typeof address === "string" ? { Address: address } : [],
      );
    }
  }

  const location = joinLocations(
    addresses.flatMap((address) => parseTargetLocation(address.Address) ?? []),
  );
  // The port of the tagged address wins over that of the service. 0 means none.
  const port = addresses[0]?.Port || Service.Port || 0;
  return location && { ...location, ...(port > 0 && port <= 65_535 && { port }) };
}

function describeInstance(
  { Node, Service, Checks }: Instance,
  lookup: ConsulLookup,
  scale: WeightScale,
) {
  const badStatuses = Checks.map((check) => check.Status).filter((status) => status !== "passing");
  // Any check that does not pass takes the instance out of service, except a warning without
  // `onlyPassing`. Maintenance shows as a critical check. The phase `starting`, which is set below,
  // later counts as `failing` if the instance has been ready before.
  const isOutOfService = badStatuses.some((status) => lookup.onlyPassing || status !== "warning");
  const { Passing = 1, Warning = 1 } = Service.Weights ?? {};
  const weight = badStatuses.length > 0 && !isOutOfService ? Warning : Passing;

  // Labels that need no metadata. In `pickLabels`, the first source that has a label wins.
  const builtIn = {
    node: Node.Node,
    datacenter: Node.Datacenter,
    weight: scale === "absolute" ? weight : undefined,
  };
  const labels = pickLabels(
    lookup.labels,
    prefixedLabels(lookup.labels, "node:", Node.Meta),
    Service.Meta,
    labelsOfTags(Service.Tags),
    builtIn,
  );

  const isRelative = scale === "relative" && lookup.labels.includes("weight");
  return {
    ...(isRelative && { weightFactor: weight }),
    ...(isOutOfService && { phase: "starting" as const }),
    ...labels,
  };
}

/** Reads tags such as `pop=fra` as labels. */
function labelsOfTags(tags: readonly string[]): Mapping {
  const pairs = tags.filter((tag) => tag.includes("=")).map((tag) => tag.split(/=(.*)/s, 2));
  return Object.fromEntries(pairs);
}

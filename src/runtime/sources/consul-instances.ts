// SPDX-License-Identifier: Apache-2.0
/** Converts the reply of Consul's `/v1/health/service/:name` to targets. */
import * as z from "zod";
import type { Target } from "../../steering/discovery/types.ts";
import type { ConsulLookup } from "../../steering/resource/listings.ts";
import { quoted } from "./http.ts";
import { listOf, type Mapping, mapping, shaped } from "./shapes.ts";
import { checkCount, joinLocations, locationOf, pickLabels, prefixedLabels } from "./targets.ts";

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
  /** Also those that were left out. */
  readonly count: number;
  readonly targets: readonly Target[];
  readonly warning?: string;
}

/** Anybody may register an instance, so one without an address is left out and stops nothing. */
export function readInstances(value: unknown, lookup: ConsulLookup): Instances {
  if (!Array.isArray(value)) throw new Error("the reply is not a list of instances");
  checkCount(value.length);
  const all = shaped(instances, value);
  const scale = scaleOf(all);
  const targets: Target[] = [];
  const left: string[] = [];
  for (const one of all) {
    const id = `${one.Service.ID}.${one.Node.Node}`;
    const place = placeOf(one, lookup.taggedAddress);
    if (place === null) left.push(id);
    else targets.push({ id, ...place, ...stateOf(one, lookup, scale) });
  }
  if (left.length === 0) return { count: all.length, targets };
  const wanted = lookup.taggedAddress === "" ? "valid" : lookup.taggedAddress;
  const warning = `instances without a ${wanted} address are left out: ${left.length}, such as ${quoted(left[0]!)}`;
  return { count: all.length, targets, warning };
}

type Scale = "none" | "relative" | "absolute";

/** Weights from this one on are meant on our scale, whatever other instances have. */
const ABSOLUTE_FROM = 100;

/** Consul's default of 1 would be next to nothing beside endpoints with ours, so it stands for ours. */
function scaleOf(all: readonly Instance[]): Scale {
  const weights = all.map(({ Service }) => Service.Weights ?? { Passing: 1, Warning: 1 });
  if (weights.every(({ Passing, Warning }) => Passing === 1 && Warning === 1)) return "none";
  const passing = weights.map(({ Passing }) => Passing);
  const isRelative = passing.includes(1) && passing.every((one) => one < ABSOLUTE_FROM);
  return isRelative ? "relative" : "absolute";
}

function placeOf({ Node, Service }: Instance, tag: string) {
  let addresses: readonly z.infer<typeof taggedAddress>[] = [
    { Address: Service.Address || Node.Address },
  ];
  if (tag !== "") {
    const keys = [tag, `${tag}_ipv4`, `${tag}_ipv6`];
    addresses = keys.flatMap(
      (k) => taggedAddress.safeParse(Service.TaggedAddresses?.[k]).data ?? [],
    );
    // The addresses of a node do not lead to a service that has another one, as a container does.
    if (addresses.length === 0 && (Service.Address || Node.Address) === Node.Address) {
      const ofNode = keys.map((key) => Node.TaggedAddresses?.[key]);
      addresses = ofNode.flatMap((one) => (typeof one === "string" ? { Address: one } : []));
    }
  }
  const location = joinLocations(addresses.flatMap((one) => locationOf(one.Address) ?? []));
  const port = addresses[0]?.Port || Service.Port || 0;
  return location && { ...location, ...(port > 0 && port <= 65_535 && { port }) };
}

function stateOf({ Node, Service, Checks }: Instance, lookup: ConsulLookup, scale: Scale) {
  const troubles = Checks.map((check) => check.Status).filter((status) => status !== "passing");
  // Maintenance is a critical check. An instance that has been ready becomes `failing` by its history.
  const isOut = troubles.some((status) => lookup.onlyPassing || status !== "warning");
  const { Passing = 1, Warning = 1 } = Service.Weights ?? {};
  const weight = troubles.length > 0 && !isOut ? Warning : Passing;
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
    ...(isOut && { phase: "starting" as const }),
    ...labels,
  };
}

/** Tags such as `pop=fra`. */
function labelsOfTags(tags: readonly string[]): Mapping {
  const pairs = tags.filter((tag) => tag.includes("=")).map((tag) => tag.split(/=(.*)/s, 2));
  return Object.fromEntries(pairs);
}

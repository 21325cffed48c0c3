// SPDX-License-Identifier: Apache-2.0
/**
 * Describes which EndpointSlices, Pods, Nodes and Services are watched in Kubernetes, and extracts
 * what discovery needs from them: addresses, readiness and labels. An entry of an object for one
 * target (a discovered endpoint) is called a mention; merge.ts combines them.
 */
import * as z from "zod";
import type { Phase } from "../../../steering/discovery/types.ts";
import type { KubernetesLookup } from "../../../steering/resource/listings.ts";
import { listOf, type Mapping } from "../shapes.ts";
import {
  type Location,
  locationText,
  parseTargetLocation,
  pickLabels,
  prefixedLabels,
} from "../targets.ts";
import { type ApiObject, type Collection, metadataFields } from "./follow.ts";

export const SERVICE_NAME = "kubernetes.io/service-name";

/** The kinds whose labels and annotations a target can have, as `pod:example.org/weight`. */
export const OWNERS = ["pod", "node", "service"] as const;
export type Owner = (typeof OWNERS)[number];

/**
 * One object's entry for a target. A Pod has one for each address family, and more while it moves
 * between slices.
 */
export interface Mention {
  readonly id: string;
  readonly location: Location;
  readonly port: number | undefined;
  readonly phase: Phase;
  readonly labels: Mapping | undefined;
  /** The keys of its Pod, Node and Service, as `namespace/name`. A Node has an empty namespace. */
  readonly owners: Readonly<Partial<Record<Owner, string>>>;
}

/** All mentions of one slice or balancer. */
export interface Mentions {
  readonly mentions: readonly Mention[];
  readonly warning?: string;
}

const flag = z.boolean().nullish();
export const text = z.string().nullish();
export const ports = listOf(z.object({ name: text, port: z.int().min(0).max(65_535).nullish() }));

const sliceFields = z.object({
  metadata: metadataFields,
  addressType: z.string(),
  ports,
  endpoints: listOf(
    z.object({
      addresses: listOf(z.string()),
      conditions: z.object({ ready: flag, serving: flag, terminating: flag }).nullish(),
      targetRef: z.object({ kind: text, name: text, namespace: text }).nullish(),
      nodeName: text,
      zone: text,
    }),
  ),
});
type Slice = z.infer<typeof sliceFields>;

export function buildSliceCollection(lookup: KubernetesLookup): Collection<Slice, Mentions> {
  const { service, selector } = lookup;
  // A slice has the labels of its Service.
  const terms = [service === "" ? "" : `${SERVICE_NAME}=${service}`, selector];
  return {
    resource: "endpointslices",
    group: "discovery.k8s.io",
    hasNamespace: true,
    selectors: { labelSelector: terms.filter((term) => term !== "").join() },
    fields: sliceFields,
    keep: (slice) => listSliceMentions(slice, lookup),
  };
}

function listSliceMentions(slice: Slice, lookup: KubernetesLookup): Mentions | null {
  const { name, namespace, labels, annotations } = slice.metadata;
  if (slice.endpoints.length === 0) return null;

  const port = findNamedPort(slice.ports, lookup.port);
  const subject = `EndpointSlice ${namespace}/${name}`;
  if (port === null) return { mentions: [], warning: `${subject} has no port ${lookup.port}` };

  const service = labels?.[SERVICE_NAME];
  const mentions = slice.endpoints.flatMap((endpoint): Mention | readonly [] => {
    const { addresses, conditions, targetRef, nodeName: node, zone } = endpoint;
    // Kubernetes gives no meaning to further addresses.
    const location = parseTargetLocation(addresses[0] ?? "");
    if (location === null) return [];

    const pod = targetRef?.kind === "Pod" ? targetRef.name : null;
    const podNamespace = targetRef?.namespace || namespace;
    const builtInLabels = { "topology.kubernetes.io/zone": zone, zone, node, namespace, service };
    return {
      id: pod ? buildKubernetesTargetId(pod, podNamespace, lookup) : locationText(location),
      location,
      port,
      phase: phaseOfPod(conditions),
      labels: pickLabels(lookup.labels, builtInLabels, labels, annotations).labels,
      owners: {
        ...(pod && { pod: `${podNamespace}/${pod}` }),
        ...(node && { node: `/${node}` }),
        ...(typeof service === "string" && { service: `${namespace}/${service}` }),
      },
    };
  });

  if (mentions.length === slice.endpoints.length) return { mentions };
  return { mentions, warning: `${subject} has endpoints without a valid address` };
}

/**
 * Derives the phase from a Pod's conditions. `terminating` is checked first, because `serving`
 * stays true while a Pod terminates, and so does `ready` with publishNotReadyAddresses.
 */
export function phaseOfPod(conditions: Slice["endpoints"][number]["conditions"]): Phase {
  const { ready, serving, terminating } = conditions ?? {};
  if (terminating) return (serving ?? true) ? "leaving" : "gone";
  return (ready ?? serving ?? true) ? "ready" : "starting";
}

export function serviceSelectors({ service, selector }: KubernetesLookup) {
  return { labelSelector: selector, fieldSelector: service && `metadata.name=${service}` };
}

/**
 * Describes the watch for one kind of owner. Returns null if no wanted label comes from that kind,
 * which then needs no permission.
 */
export function buildOwnerCollection(
  owner: Owner,
  lookup: KubernetesLookup,
): Collection<ApiObject, Mapping> | null {
  const prefix = `${owner}:`;
  const hasPods = lookup.role === "endpoints" || lookup.role === "nodes";
  if (!hasPods || !lookup.labels.some((name) => name.startsWith(prefix))) return null;

  return {
    resource: `${owner}s`,
    group: "",
    hasNamespace: owner !== "node",
    // Not by `selector`, which may name labels that only slices have.
    selectors: owner === "service" ? serviceSelectors({ ...lookup, selector: "" }) : {},
    onlyMetadata: true,
    fields: z.object({ metadata: metadataFields }),
    keep({ metadata: { labels, annotations } }) {
      const ownerLabels = prefixedLabels(lookup.labels, prefix, labels, annotations);
      return Object.keys(ownerLabels).length === 0 ? null : ownerLabels;
    },
  };
}

/** Includes the namespace only if the lookup covers all namespaces. */
export function buildKubernetesTargetId(
  name: string,
  namespace: string,
  lookup: KubernetesLookup,
): string {
  return lookup.namespace === "*" ? `${name}.${namespace}` : name;
}

/**
 * Finds a port by name, or the only port if `name` is "". Returns null if the name does not exist,
 * and undefined if there is no number.
 */
export function findNamedPort(
  portList: z.infer<typeof ports>,
  name: string,
): number | undefined | null {
  if (name === "") return (portList.length === 1 && portList[0]!.port) || undefined;
  const match = portList.find((entry) => entry.name === name);
  return match === undefined ? null : match.port || undefined;
}

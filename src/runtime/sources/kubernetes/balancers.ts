// SPDX-License-Identifier: Apache-2.0
/**
 * Discovers the addresses of load balancers in Kubernetes: Services of the type LoadBalancer, an
 * Ingress or a Gateway. A balancer keeps its address even without any Pod, so its phase (ready,
 * leaving or failing) is that of the best Pod behind it, according to the EndpointSlices. A mention
 * is one object's entry for a target (objects.ts).
 */
import * as z from "zod";
import { sameValue } from "../../../base/common/same-value.ts";
import type { Phase } from "../../../steering/discovery/types.ts";
import type { KubernetesLookup } from "../../../steering/resource/listings.ts";
import { listOf, mapping } from "../shapes.ts";
import {
  joinLocations,
  locationText,
  parseTargetLocation,
  pickLabels,
  prefixedLabels,
} from "../targets.ts";
import { type ApiObject, type Collection, metadataFields } from "./follow.ts";
import { setOrDelete, type Table } from "./merge.ts";
import {
  buildKubernetesTargetId,
  buildSliceCollection,
  findNamedPort,
  type Mention,
  type Mentions,
  phaseOfPod,
  ports,
  SERVICE_NAME,
  serviceSelectors,
  text,
} from "./objects.ts";

const balancerFields = z.object({
  metadata: metadataFields,
  spec: z.object({ type: text, ports, selector: mapping }).nullish(),
  status: z
    .object({
      loadBalancer: z.object({ ingress: listOf(z.object({ ip: text, hostname: text })) }).nullish(),
      /** Only a Gateway has these. */
      addresses: listOf(z.object({ type: text, value: text })),
    })
    .nullish(),
});
type Balancer = z.infer<typeof balancerFields>;

interface BalancerMentions extends Mentions {
  /** Kubernetes manages the slices of this Service, so having none means that it has no Pod. */
  readonly hasSelector?: boolean;
}

const KINDS_BY_ROLE = {
  ingress: { kind: "Ingress", resource: "ingresses", group: "networking.k8s.io" },
  gateway: { kind: "Gateway", resource: "gateways", group: "gateway.networking.k8s.io" },
} as const;

/** Describes which balancers to watch for a lookup. */
export function buildBalancerCollection(
  lookup: KubernetesLookup,
): Collection<Balancer, BalancerMentions> {
  const common = { hasNamespace: true, fields: balancerFields };
  if (lookup.role !== "ingress" && lookup.role !== "gateway") {
    const keep = (service: Balancer) => listServiceMentions(service, lookup);
    return {
      ...common,
      resource: "services",
      group: "",
      selectors: serviceSelectors(lookup),
      keep,
    };
  }

  const { kind, resource, group } = KINDS_BY_ROLE[lookup.role];
  // The name is `name` or `namespace/name`.
  const [name, namespace] = lookup.name!.split("/").reverse();
  const selectors = { fieldSelector: `metadata.name=${name}` };
  const keep = (balancer: Balancer) => listBalancerMentions(kind, balancer, undefined, lookup);
  return { ...common, resource, group, ...(namespace && { namespace }), selectors, keep };
}

const warnWithoutMentions = (kind: string, { metadata }: ApiObject, why: string): Mentions => ({
  mentions: [],
  warning: `${kind} ${metadata.namespace}/${metadata.name} ${why}`,
});

function listServiceMentions(service: Balancer, lookup: KubernetesLookup): BalancerMentions | null {
  if (service.spec?.type !== "LoadBalancer") {
    return lookup.service === ""
      ? null
      : warnWithoutMentions("Service", service, "is not of the type LoadBalancer");
  }

  const port = findNamedPort(service.spec.ports, lookup.port);
  if (port === null) return warnWithoutMentions("Service", service, `has no port ${lookup.port}`);
  const hasSelector = Object.keys(service.spec.selector ?? {}).length > 0;
  return {
    ...listBalancerMentions("Service", service, port, lookup),
    ...(hasSelector && { hasSelector }),
  };
}

function listBalancerMentions(
  kind: string,
  balancer: Balancer,
  port: number | undefined,
  lookup: KubernetesLookup,
): Mentions {
  const { name, namespace, labels, annotations, deletionTimestamp } = balancer.metadata;
  const { loadBalancer, addresses = [] } = balancer.status ?? {};
  const locations = [
    ...(loadBalancer?.ingress ?? []).map(({ ip, hostname }) => ip || hostname),
    // A Gateway's address counts if its type is IPAddress, Hostname or missing. Other types are
    // names that only the provider knows.
    ...addresses.map(({ type, value }) => /^(?:IPAddress|Hostname)?$/.test(type ?? "") && value),
  ].flatMap((address) => parseTargetLocation(address || "") ?? []);
  if (locations.length === 0) return warnWithoutMentions(kind, balancer, "has no address yet");

  // Exactly one IPv4 and one IPv6 address form a single target. Otherwise each address is its own.
  const isDualStack =
    locations.length === 2 && locations.some(({ v4 }) => v4) && locations.some(({ v6 }) => v6);
  const prefixed = prefixedLabels(lookup.labels, "service:", labels, annotations);
  const builtInLabels = { namespace, service: kind === "Service" ? name : lookup.service };
  const mentions = (isDualStack ? [joinLocations(locations)!] : locations).map(
    (location): Mention => ({
      id: `${buildKubernetesTargetId(name, namespace, lookup)}.${locationText(location)}`,
      location,
      port,
      phase: deletionTimestamp ? "leaving" : "ready",
      labels: pickLabels(lookup.labels, builtInLabels, prefixed, labels, annotations).labels,
      owners: {},
    }),
  );
  return { mentions };
}

/** The best phase among the Pods of one EndpointSlice. */
interface Backend {
  /** `namespace/name`. */
  readonly service: string;
  readonly phase: Phase;
}

const chooseBestPhase = (phases: readonly Phase[]): Phase =>
  (["ready", "leaving"] as const).find((phase) => phases.includes(phase)) ?? "failing";

export function buildBackendCollection(lookup: KubernetesLookup) {
  const slices = buildSliceCollection(lookup);
  const keep = ({ metadata, endpoints }: Parameters<typeof slices.keep>[0]): Backend => ({
    service: `${metadata.namespace}/${metadata.labels?.[SERVICE_NAME]}`,
    phase: chooseBestPhase(endpoints.map(({ conditions }) => phaseOfPod(conditions))),
  });
  return { ...slices, keep };
}

/**
 * Passes balancers on to `out` with the phase of their Pods. A Service counts as ready if it has
 * neither a selector nor a slice, or if its slices may not be read.
 */
export function joinBackends(out: Table<Mentions>, { role }: KubernetesLookup) {
  const balancers = new Map<string, BalancerMentions>();
  const backends = new Map<string, Backend>();
  const isService = role === "loadBalancers";
  let areSlicesHidden = false;

  // Passes on one balancer, by `namespace/name`. A Service has only its own slices behind it. An
  // Ingress or Gateway has all the watched slices.
  const update = (key: string): void => {
    const balancer = balancers.get(key);
    if (balancer === undefined) {
      out.set(key, null);
      return;
    }

    const ownBackends = [
      ...backends.values().filter(({ service }) => !isService || service === key),
    ];
    const isUnchecked =
      isService && ownBackends.length === 0 && (areSlicesHidden || !balancer.hasSelector);
    const phase = isUnchecked
      ? "ready"
      : chooseBestPhase(ownBackends.map((backend) => backend.phase));
    const mentions = balancer.mentions.map((mention) =>
      phase === "ready" ? mention : { ...mention, phase },
    );
    out.set(key, { ...balancer, mentions });
  };

  const setBalancer = (key: string, balancer: BalancerMentions | null): void => {
    setOrDelete(balancers, key, balancer ?? undefined);
    update(key);
  };

  const setBackend = (key: string, backend: Backend | null): void => {
    const before = backends.get(key);
    if (sameValue(before ?? null, backend)) return;

    setOrDelete(backends, key, backend ?? undefined);
    const services = [before, backend].flatMap((version) => version?.service ?? []);
    for (const balancerKey of isService ? services : balancers.keys()) update(balancerKey);
  };

  return {
    balancers: { keys: () => balancers.keys(), set: setBalancer },
    backends: { keys: () => backends.keys(), set: setBackend },
    /** Records whether permission to read the slices is missing. */
    hideSlices(isHidden: boolean): void {
      if (isHidden === areSlicesHidden) return;
      areSlicesHidden = isHidden;
      for (const key of balancers.keys()) update(key);
    },
  };
}

// SPDX-License-Identifier: Apache-2.0
/**
 * Load balancers in Kubernetes: Services of that type, an Ingress or a Gateway. A balancer keeps its
 * address without any Pod, so its phase is that of the best Pod behind it.
 */
import * as z from "zod";
import { sameValue } from "../../../base/common/same-value.ts";
import type { Phase } from "../../../steering/discovery/types.ts";
import type { KubernetesLookup } from "../../../steering/resource/listings.ts";
import { listOf, mapping } from "../shapes.ts";
import { joinLocations, locationOf, locationText, pickLabels, prefixedLabels } from "../targets.ts";
import { type ApiObject, type Collection, metadataFields } from "./follow.ts";
import { setOrDelete, type Table } from "./merge.ts";
import {
  idOf,
  type Mention,
  type Mentions,
  phaseOfPod,
  portOf,
  ports,
  SERVICE_NAME,
  serviceSelectors,
  slicesOf,
  text,
} from "./objects.ts";

const balancerFields = z.object({
  metadata: metadataFields,
  spec: z.object({ type: text, ports, selector: mapping }).nullish(),
  status: z
    .object({
      loadBalancer: z.object({ ingress: listOf(z.object({ ip: text, hostname: text })) }).nullish(),
      /** Of a Gateway. */
      addresses: listOf(z.object({ type: text, value: text })),
    })
    .nullish(),
});
type Balancer = z.infer<typeof balancerFields>;

interface Said extends Mentions {
  /** Kubernetes keeps the slices of this Service, so without any it has no Pod. */
  readonly hasSelector?: boolean;
}

const NAMED = {
  ingress: { kind: "Ingress", resource: "ingresses", group: "networking.k8s.io" },
  gateway: { kind: "Gateway", resource: "gateways", group: "gateway.networking.k8s.io" },
} as const;

export function balancersOf(lookup: KubernetesLookup): Collection<Balancer, Said> {
  const common = { hasNamespace: true, fields: balancerFields };
  if (lookup.role !== "ingress" && lookup.role !== "gateway") {
    const keep = (service: Balancer) => mentionsOfService(service, lookup);
    return {
      ...common,
      resource: "services",
      group: "",
      selectors: serviceSelectors(lookup),
      keep,
    };
  }
  const { kind, resource, group } = NAMED[lookup.role];
  const [name, namespace] = lookup.name!.split("/").reverse();
  const selectors = { fieldSelector: `metadata.name=${name}` };
  const keep = (balancer: Balancer) => mentionsOf(kind, balancer, undefined, lookup);
  return { ...common, resource, group, ...(namespace && { namespace }), selectors, keep };
}

const none = (kind: string, { metadata }: ApiObject, why: string): Mentions => ({
  mentions: [],
  warning: `${kind} ${metadata.namespace}/${metadata.name} ${why}`,
});

function mentionsOfService(service: Balancer, lookup: KubernetesLookup): Said | null {
  if (service.spec?.type !== "LoadBalancer") {
    return lookup.service === ""
      ? null
      : none("Service", service, "is not of the type LoadBalancer");
  }
  const port = portOf(service.spec.ports, lookup.port);
  if (port === null) return none("Service", service, `has no port ${lookup.port}`);
  const hasSelector = Object.keys(service.spec.selector ?? {}).length > 0;
  return { ...mentionsOf("Service", service, port, lookup), ...(hasSelector && { hasSelector }) };
}

function mentionsOf(
  kind: string,
  balancer: Balancer,
  port: number | undefined,
  lookup: KubernetesLookup,
): Mentions {
  const { name, namespace, labels, annotations, deletionTimestamp } = balancer.metadata;
  const { loadBalancer, addresses = [] } = balancer.status ?? {};
  const all = [
    ...(loadBalancer?.ingress ?? []).map(({ ip, hostname }) => ip || hostname),
    // Other types are names that only the provider knows.
    ...addresses.map(({ type, value }) => /^(?:IPAddress|Hostname)?$/.test(type ?? "") && value),
  ].flatMap((one) => locationOf(one || "") ?? []);
  if (all.length === 0) return none(kind, balancer, "has no address yet");
  const isDualStack = all.length === 2 && all.some(({ v4 }) => v4) && all.some(({ v6 }) => v6);
  const prefixed = prefixedLabels(lookup.labels, "service:", labels, annotations);
  const known = { namespace, service: kind === "Service" ? name : lookup.service };
  const mentions = (isDualStack ? [joinLocations(all)!] : all).map(
    (location): Mention => ({
      id: `${idOf(name, namespace, lookup)}.${locationText(location)}`,
      location,
      port,
      phase: deletionTimestamp ? "leaving" : "ready",
      labels: pickLabels(lookup.labels, known, prefixed, labels, annotations).labels,
      owners: {},
    }),
  );
  return { mentions };
}

/** What one slice says about its Service. */
interface Backend {
  /** `namespace/name`. */
  readonly service: string;
  readonly phase: Phase;
}

const bestOf = (all: readonly Phase[]): Phase =>
  (["ready", "leaving"] as const).find((phase) => all.includes(phase)) ?? "failing";

export function backendsOf(lookup: KubernetesLookup) {
  const slices = slicesOf(lookup);
  const keep = ({ metadata, endpoints }: Parameters<typeof slices.keep>[0]): Backend => ({
    service: `${metadata.namespace}/${metadata.labels?.[SERVICE_NAME]}`,
    phase: bestOf(endpoints.map(({ conditions }) => phaseOfPod(conditions))),
  });
  return { ...slices, keep };
}

/**
 * Passes balancers on to `out` with the phase of their Pods. Nothing is known against a Service that has
 * neither a selector nor a slice, or whose slices may not be read.
 */
export function joinBackends(out: Table<Mentions>, { role }: KubernetesLookup) {
  const balancers = new Map<string, Said>();
  const backends = new Map<string, Backend>();
  const isService = role === "loadBalancers";
  let areSlicesHidden = false;
  const update = (key: string): void => {
    const said = balancers.get(key);
    if (said === undefined) {
      out.set(key, null);
      return;
    }
    const own = [...backends.values().filter(({ service }) => !isService || service === key)];
    const isUnchecked = isService && own.length === 0 && (areSlicesHidden || !said.hasSelector);
    const phase = isUnchecked ? "ready" : bestOf(own.map((one) => one.phase));
    const mentions = said.mentions.map((one) => (phase === "ready" ? one : { ...one, phase }));
    out.set(key, { ...said, mentions });
  };
  const setBalancer = (key: string, said: Said | null): void => {
    setOrDelete(balancers, key, said ?? undefined);
    update(key);
  };
  const setBackend = (key: string, backend: Backend | null): void => {
    const before = backends.get(key);
    if (sameValue(before ?? null, backend)) return;
    setOrDelete(backends, key, backend ?? undefined);
    const services = [before, backend].flatMap((one) => one?.service ?? []);
    for (const one of isService ? services : balancers.keys()) update(one);
  };
  return {
    balancers: { keys: () => balancers.keys(), set: setBalancer },
    backends: { keys: () => backends.keys(), set: setBackend },
    hideSlices(isHidden: boolean): void {
      if (isHidden === areSlicesHidden) return;
      areSlicesHidden = isHidden;
      for (const key of balancers.keys()) update(key);
    },
  };
}

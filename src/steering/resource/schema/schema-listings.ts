// SPDX-License-Identifier: Apache-2.0
/**
 * The schemas of each kind of discovery source: `file`, `url`, `kubernetes`, `consul` and `srv`.
 * `deferStrictObject` is `z.strictObject`, but builds its fields at their first use, to save
 * memory.
 */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { flag, hostNameField, integer, oneOf, pathField, pattern, text } from "../fields.ts";

const seconds = (min: number, max: number, doc: string) =>
  integer({ min, max, unit: "seconds", doc });

const timeoutSecs = seconds(
  1,
  300,
  "Time limit of a request, not counting the time that it waits for a change.",
);
const waitSecs = seconds(
  1,
  300,
  "How long one request waits for changes. A dead connection is noticed after this time and `timeoutSecs`.",
);

const tlsShape = {
  ca: pathField(
    "PEM file with the trusted authorities; those of the system and of Node.js if not given.",
  ).optional(),
  certificate: pathField("PEM file with the client certificate. Needs `key`.").optional(),
  key: pathField("PEM file with the private key of `certificate`.").optional(),
};

/** Text that must match `regex`. `wanted` is the error message, and `doc` the description. */
const patternText = (regex: RegExp, wanted: string, doc: string) =>
  pattern(regex, wanted).register(z.globalRegistry, { description: doc, "x-type": "text" });

const path = pathField("A path.");

export const fileFields = z
  .union([path, z.array(path).min(1).max(100)])
  .register(z.globalRegistry, {
    description:
      "JSON or YAML files in the format of Prometheus's `file_sd_configs`. The last part of a path may be a glob, such as `*.json`.",
    "x-type": "path or list of paths",
  });

export const urlFields = deferStrictObject(() => ({
  address: text({ max: 2048, doc: "An http or https URL that returns the list as JSON." }),
  tokenFile: pathField("File with a token that is sent as `Authorization`.").optional(),
  tokenScheme: patternText(
    /^[A-Za-z][\w-]{0,31}$/,
    "write one word, such as Bearer",
    "The word before the token, such as `Token` or `Basic`.",
  ).default("Bearer"),
  ...tlsShape,
  intervalSecs: seconds(1, 86_400, "Interval between two requests.").default(30),
  timeoutSecs: seconds(1, 300, "Time limit of a request.").default(10),
})).meta({ description: "A URL in the format of Prometheus's `http_sd_configs`." });

const KUBERNETES_NAME = "use lower-case letters, digits and hyphens";

export const kubernetesFields = deferStrictObject(() => ({
  kubeconfig: pathField(
    "File with the cluster's address and credentials. If not given, the service account of the server's Pod is used.",
  ).optional(),
  context: text({
    max: 1024,
    doc: "Context in `kubeconfig`; its current context if not given.",
  }).optional(),
  role: oneOf(
    ["endpoints", "nodes", "loadBalancers", "ingress", "gateway"],
    "`endpoints`: the Pods behind Services, from EndpointSlices. `nodes`: the external addresses of their Nodes. `loadBalancers`: the addresses or host names of Services of the type LoadBalancer. `ingress`, `gateway`: those of the object `name`, which leads to the Services.",
  ).default("endpoints"),
  name: patternText(
    /^(?:[a-z0-9][a-z0-9-]{0,62}\/)?[a-z0-9][a-z0-9.-]{0,252}$/,
    "write NAME or NAMESPACE/NAME, in lower case",
    "Name of the Ingress or Gateway, or `NAMESPACE/NAME`. Only for these roles.",
  ).optional(),
  namespace: patternText(
    /^(?:\*|[a-z0-9][a-z0-9-]{0,62})$/,
    `${KUBERNETES_NAME}, or "*" for all`,
    'Namespace, or `"*"` for all. If not given, that of the context or of the service account.',
  ).optional(),
  service: patternText(
    /^[a-z0-9][a-z0-9-]{0,62}$/,
    KUBERNETES_NAME,
    "Name of the Service. This or `selector` is needed.",
  ).optional(),
  selector: text({
    max: 2048,
    doc: "Selects Services by their labels, as `kubectl -l` does: `app=cache,tier!=canary`.",
  }).optional(),
  port: patternText(
    /^[a-z0-9][a-z0-9-]{0,62}$/,
    KUBERNETES_NAME,
    "Name of the Service's port. If not given, its only port, or none if it has several.",
  ).optional(),
  waitSecs: waitSecs.default(30),
  timeoutSecs: timeoutSecs.default(10),
})).meta({ description: "Services of one Kubernetes cluster." });

const consulName = (doc: string) => text({ max: 255, doc });

export const consulFields = deferStrictObject(() => ({
  address: text({ max: 2048, doc: "The HTTP API of a Consul agent." }).default(
    "http://127.0.0.1:8500",
  ),
  service: consulName("Name of the service."),
  tags: z
    .array(consulName("A tag."))
    .max(32)
    .register(z.globalRegistry, {
      description: "Only instances that have all of these tags.",
      "x-type": "list of texts",
    })
    .default([]),
  filter: text({
    max: 2048,
    doc: 'Only instances that match this filter expression of Consul: `Service.Meta.tier == "edge"`.',
  }).optional(),
  datacenter: consulName("Datacenter; that of the agent if not given.").optional(),
  namespace: consulName("Namespace of Consul Enterprise.").optional(),
  partition: consulName("Admin partition of Consul Enterprise.").optional(),
  taggedAddress: consulName(
    "Use this tagged address, such as `wan`, with its `_ipv4` and `_ipv6` forms. Instances without it are left out.",
  ).optional(),
  onlyPassing: flag(
    "Also treat instances with a check in the state `warning` as not ready.",
  ).default(false),
  staleMaxSecs: seconds(
    0,
    3600,
    "Any Consul server may answer if it has heard from its leader within this time. With 0, only the leader answers.",
  ).default(5),
  tokenFile: pathField("File with an ACL token.").optional(),
  ...tlsShape,
  waitSecs: waitSecs.default(30),
  timeoutSecs: timeoutSecs.default(10),
})).meta({ description: "Instances of a service in Consul." });

export type FileFields = z.infer<typeof fileFields>;
export type UrlFields = z.infer<typeof urlFields>;
export type KubernetesFields = z.infer<typeof kubernetesFields>;
export type ConsulFields = z.infer<typeof consulFields>;

/**
 * One label of a `pattern`: not empty, with at most one `{name}`, and at most two stars, which
 * bounds the time of a match.
 */
const PATTERN_LABEL = /^(?!(?:.*\*){3})(?=.)[\w*-]*(?:\{[A-Za-z_]\w*\}[\w*-]*)?$/;

export const srvFields = deferStrictObject(() => ({
  name: hostNameField("Name of the SRV records, such as `_https._tcp.example.net`."),
  pattern: text({
    max: 253,
    doc: "Pattern that extracts labels from the names of targets, such as `*.{pop}.example.net`. `*` stands for any text within one label of the name.",
  })
    .refine(
      (value) =>
        value
          .replace(/\.$/, "")
          .split(".")
          .every((label) => PATTERN_LABEL.test(label)),
      "not a pattern such as *.{pop}.example.net, with at most one {label} and two * between dots",
    )
    .optional(),
})).meta({ description: "SRV records whose targets are the endpoints." });

export type SrvFields = z.infer<typeof srvFields>;

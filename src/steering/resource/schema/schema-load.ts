// SPDX-License-Identifier: Apache-2.0
/**
 * The schema of the section `loads`, which defines how the load of endpoints is polled or received.
 */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { flag, hostField, integer, oneOf, pathField, pattern, text } from "../fields.ts";

/** The paths of the agent's report and of its metrics. */
const AGENT_PATH = "/load";
const METRICS_PATH = "/metrics";

/** The limit for one row of `loads`, because each resource is sent to followers every second. */
export const RESOURCES_MAX = 4;

export const resourceName = pattern(
  /^(?!constructor$)[a-z][a-z0-9_]{0,31}$/,
  "write a name in lower case, such as bandwidth",
);

const resourceFields = deferStrictObject(() => ({
  load: text({
    max: 1024,
    doc: "Value that measures the use of this resource, written like the main `load`; the name of the resource if not given.",
  }).optional(),
  rate: flag("`true` if the value is a counter.").default(false),
  capacity: text({
    max: 1024,
    doc: "Value that gives the capacity of this resource, unless `capacities` or an agent gives it.",
  }).optional(),
})).meta({ description: "An additional resource that can limit an endpoint, such as bandwidth." });

export const loadFields = deferStrictObject(() => ({
  format: oneOf(
    ["agent", "json", "prometheus", "push"],
    "What the endpoint returns. `agent`: the report of `azimuth agent`. `json`: other JSON. `prometheus`: Prometheus text. `push`: the endpoint is not asked, but sends its load to the API.",
  ).default("agent"),
  load: text({
    max: 1024,
    doc: "Value that measures the load: a field of the agent's report such as `requests`, a JSON path such as `connections.active`, or a Prometheus metric with optional labels. All series that match are added up.",
  }),
  rate: flag("`true` if the value is a counter. Its growth per second is then the load.").default(
    false,
  ),
  capacity: text({
    max: 1024,
    doc: "Value that gives the capacity of the endpoint, written like `load`. An agent reports its capacity without this option.",
  }).optional(),
  resources: z
    .record(resourceName, resourceFields)
    .optional()
    .meta({
      description: `Up to ${RESOURCES_MAX} additional resources by name, such as \`bandwidth\`. The resource that is closest to its capacity determines the load.`,
    }),
  port: integer({ min: 1, max: 65_535, doc: "Port on the endpoint." }).default(8080),
  path: text({
    max: 2048,
    doc: `Path of the request; if not given, \`${METRICS_PATH}\` for \`prometheus\`, else \`${AGENT_PATH}\`.`,
  }).optional(),
  host: hostField(
    "Host header. With TLS, the certificate must be valid for this name. If empty, the endpoint's address is used.",
  ).default(""),
  tokenFile: pathField("File with a token that is sent as `Authorization: Bearer`.").optional(),
  tls: flag("Send the request over TLS.").default(false),
  verify: flag(
    "TLS only: require a valid certificate for `host` from a trusted authority.",
  ).default(true),
  ca: pathField(
    "TLS only: PEM file with the trusted authorities; those of the system and of Node.js if not given.",
  ).optional(),
  certificate: pathField("TLS only: PEM file with the client certificate. Needs `key`.").optional(),
  key: pathField("TLS only: PEM file with the private key of `certificate`.").optional(),
  intervalMs: integer({
    min: 100,
    max: 3_600_000,
    unit: "milliseconds",
    doc: "Interval between two requests. The load is unknown three intervals after the last good report.",
  }).default(5000),
  timeoutMs: integer({
    min: 10,
    max: 60_000,
    unit: "milliseconds",
    doc: "Time limit of a request, including the connection. If not given, 2000, or `intervalMs` if that is less.",
  }).optional(),
})).meta({ description: "How an endpoint reports its load." });

export type LoadFields = z.infer<typeof loadFields>;

/** Enough for a TLS handshake around the world. */
export const LOAD_TIMEOUT_MS = 2000;

/** The default of `path`. */
export function getDefaultLoadPath(format: LoadFields["format"]): string {
  return format === "prometheus" ? METRICS_PATH : AGENT_PATH;
}

// SPDX-License-Identifier: Apache-2.0
/** The schema of `node.cluster`: servers that share one configuration. */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import {
  decimal,
  idField,
  integer,
  oneOf,
  pathField,
  pushFieldIssue,
  text,
} from "../../../steering/resource/fields.ts";
import { locationRefusal } from "../../../steering/resource/location.ts";
import { checkRolloutStages, STAGE_SECS_MAX, STAGES_WANTED } from "../../revision/rollout.ts";
import { listenField, peerField } from "./schema-listen.ts";
import { urlField } from "./schema-telemetry.ts";

const etcdFields = deferStrictObject(() => ({
  endpoints: z.array(urlField("URL of a member of etcd.")).default([]).meta({
    description:
      "URLs of the members of etcd: `[https://192.0.2.1:2379, https://192.0.2.2:2379]`. If one does not answer, the next is asked.",
    "x-type": "list of URLs",
  }),
  prefix: text({
    max: 255,
    doc: "Prefix of all keys in etcd. Must be the same on all servers of a cluster, and different for each cluster.",
  }).default("/azimuth"),
  ca: pathField(
    "PEM file with the authorities of https URLs; those of Node.js and the system if not given.",
  ).optional(),
  certificate: pathField("PEM file with a client certificate, if etcd requires one.").optional(),
  key: pathField("PEM file with its private key, without a passphrase.").optional(),
  user: text({ max: 255, doc: "User of etcd, if it has authentication enabled." }).optional(),
  passwordFile: pathField(
    "File with the password of `user`. Read again for each login.",
  ).optional(),
})).meta({
  description:
    "An etcd cluster, version 3.4 or later, that stores the shared configuration. Use it instead of `servers`.",
});

const placeField = z.string().check((context) => {
  const refusal = locationRefusal(context.value);
  if (refusal !== null) pushFieldIssue(context, "CONFIG_LOCATION", `${context.value}: ${refusal}`);
});

const rolloutFields = deferStrictObject(() => ({
  stages: z
    .array(integer({ min: 1, max: 100, doc: "Percentage of the clients." }))
    .refine((stages) => checkRolloutStages(stages) === "", STAGES_WANTED)
    .default([5, 30, 100])
    .meta({
      description:
        "Percentages of the clients that get the new revision, in ascending order. If the last one is below 100, it stays until `azimuth rollout promote`.",
      "x-type": "list of integers",
    }),
  stageSecs: integer({
    min: 1,
    max: STAGE_SECS_MAX,
    unit: "seconds",
    doc: "Minimum duration of each stage.",
  }).default(600),
  successMinRatio: decimal({
    min: 0,
    max: 1,
    doc: "Guard: minimum probe success rate of the endpoints that the new revision adds, relative to the other endpoints. 0 disables it.",
  }).default(0.9995),
  latencyMaxRatio: decimal({
    min: 1,
    max: 1000,
    doc: "Guard: maximum 95th percentile of the probe time of the endpoints that the new revision adds, relative to the other endpoints at the same POP.",
  }).default(1.5),
  servfailMaxRatio: decimal({
    min: 0,
    max: 1,
    doc: "Guard: maximum increase in the share of SERVFAIL answers since the rollout began. 1 disables it.",
  }).default(0.005),
  loadMaxRatio: decimal({
    min: 0,
    max: 1000,
    doc: "Guard: maximum load of an endpoint, relative to its capacity. Endpoints that exceeded it before the rollout are ignored.",
  }).default(1),
})).meta({
  description:
    "How `azimuth apply --staged` rolls a revision out. The settings of the server that accepts the command apply.",
});
const namedServers = (doc: string) =>
  z
    .record(idField, peerField("Address or host name of the server, with its port."))
    .default({})
    .meta({ description: doc, "x-type": "mapping of names to host:port" });

export const clusterFields = deferStrictObject(() => ({
  servers: z
    .record(
      idField,
      peerField("Address or host name, with port, at which the other servers reach this one."),
    )
    .default({})
    .meta({
      description:
        "All servers of the cluster, including this one: `{ ns1: 192.0.2.1:5301, ns2: ns2.example.net:5301 }`. Must be the same on all servers. A host name is resolved for each connection. The names are those in `node.name` and in the certificates. Without servers there is no cluster.",
      "x-type": "mapping of names to host:port",
    }),
  follow: namedServers(
    "Servers of a cluster from which this server copies configuration and health: `{ ns1: 192.0.2.1:5301 }`. It answers queries, but is not a member of the cluster (docs/follow.md). The names are those in their certificates.",
  ),
  relays: namedServers(
    "With `follow`: nearby followers of the same cluster that relay its data. They are tried before those in `follow`.",
  ),
  listen: listenField(
    "Address on which this server listens for the others; its address in `servers` if not given, or all addresses if that is a host name. With `follow` it makes this server a relay.",
  ).optional(),
  certificate: pathField(
    "PEM file with the certificate of this server, for its name. Read again when it changes.",
  ).optional(),
  key: pathField("PEM file with the private key, without a passphrase.").optional(),
  ca: pathField(
    "PEM file with the authority of the cluster, or with the certificates of all servers. Anybody with a certificate that it accepts for the name of a server can change the configuration.",
  ).optional(),
  etcd: etcdFields.prefault({}),
  verdicts: oneOf(
    ["majority", "own"],
    "How the health of an endpoint is decided. `majority`: by a vote of the servers that have a probe result for it. `own`: each server uses its own probe results.",
  ).default("majority"),
  speaksFor: z.array(placeField).min(1).max(64).optional().meta({
    description:
      "Regions whose clients are steered by the probe results of this server: `[EU]`, `[NA/US, NA/CA]`. All regions if not given. At least two servers must list a region; otherwise the cluster-wide health applies there.",
    "x-type": "list of location paths",
  }),
  rollout: rolloutFields.prefault({}),
  profile: oneOf(
    ["lan", "wan"],
    "How soon a leader is replaced: `lan` after 0.4 s, for servers within 10 ms of each other; `wan` after 2 s. Changes wait for a leader, but answers never do.",
  ).default("wan"),
})).meta({ description: "Servers that share one configuration (docs/cluster.md)." });

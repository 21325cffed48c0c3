// SPDX-License-Identifier: Apache-2.0
/** The schema for data that the server sends to monitoring systems by itself. */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import {
  idField,
  integer,
  oneOf,
  pathField,
  pushFieldIssue,
} from "../../../steering/resource/fields.ts";
import { reachableField } from "./schema-listen.ts";

/** The kinds of transitions that a webhook can receive (src/runtime/telemetry/transitions.ts). */
const webhookKinds = [
  "endpoint",
  "pop",
  "policy",
  "zone",
  "forced",
  "anycast",
  "rollout",
  "dnssec",
  "source",
] as const;

/**
 * An HTTP or HTTPS URL. It must not contain a password, because many people can read the
 * configuration.
 */
export const urlField = (doc: string) =>
  z
    .string()
    .max(2048)
    .check((context) => {
      const url = URL.canParse(context.value) ? new URL(context.value) : null;
      if (url === null || !/^https?:$/.test(url.protocol)) {
        pushFieldIssue(context, "CONFIG_VALUE", "not a URL that begins with https:// or http://");
      } else if (url.username !== "" || url.password !== "") {
        pushFieldIssue(context, "CONFIG_VALUE", "a user name or password is not allowed here");
      }
    })
    .meta({ description: doc, "x-type": "URL" });

const webhookFields = deferStrictObject(() => ({
  url: urlField("URL to which changes are sent by POST. Redirects are not followed."),
  secretFile: pathField(
    "File with the secret that signs each request: at least 16 bytes in base64, with or without `whsec_` in front. Read again when it changes. Without it, requests have no signature.",
  ).optional(),
  ca: pathField(
    "PEM file with the authorities of an https URL; those of Node.js if not given.",
  ).optional(),
  kinds: z
    .array(oneOf(webhookKinds, "A kind of change."))
    .min(1)
    .default(["endpoint", "pop", "zone", "dnssec"])
    .meta({
      description: `Which changes are sent: ${webhookKinds.map((kind) => `\`${kind}\``).join(", ")}.`,
      "x-type": "list of kinds",
    }),
})).meta({ description: "A webhook." });

export const dnstapFields = deferStrictObject(() => ({
  socket: pathField(
    "Unix socket of the receiver. Without this and `address`, nothing is sent.",
  ).optional(),
  address: reachableField("Address and port of the receiver.").optional(),
  sample: integer({
    min: 1,
    max: 1_000_000_000,
    doc: "Send one in this many requests, with its answer; 1 sends all.",
  }).default(100),
})).meta({ description: "Sends samples of queries and answers to a dnstap receiver." });

export const otlpFields = deferStrictObject(() => ({
  url: urlField(
    "Collector for OTLP over HTTP in JSON, usually on port 4318. `/v1/metrics` and `/v1/traces` are appended. Without it, nothing is sent.",
  ).optional(),
  tokenFile: pathField(
    "File with a token that is sent as `Authorization: Bearer`. Read again when it changes.",
  ).optional(),
  intervalSecs: integer({
    min: 1,
    max: 3600,
    unit: "seconds",
    doc: "Interval between two reports of all metrics.",
  }).default(15),
  sample: integer({
    min: 0,
    max: 1_000_000_000,
    doc: "One in this many queries becomes a span; 0 for none.",
  }).default(0),
})).meta({ description: "Sends metrics and traces to an OpenTelemetry collector." });

export const webhooksField = z.record(idField, webhookFields).default({}).meta({
  description: "Webhooks for changes of endpoints, POPs and zones, by name.",
});

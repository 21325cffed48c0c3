// SPDX-License-Identifier: Apache-2.0
/**
 * The schema of the rate limits for answers to one network. Changes come into force with a reload.
 *
 * Only that of large answers is on by default, because it sends real clients to TCP and no further.
 * The others affect large resolvers first, so `dry-run` lets an operator try them.
 */
import * as z from "zod";
import { deferStrictObject } from "../../../base/common/deferred-object.ts";
import { LIMIT_ALLOW_MAX } from "../../../base/layout/limits.ts";
import { LARGE_ANSWERS_PER_SECOND } from "../../../base/layout/settings.ts";
import { integer, oneOf, prefixField } from "../../../steering/resource/fields.ts";

const mode = (doc: string) => oneOf(["off", "dry-run", "on"], doc).default("off");
const rate = (doc: string) => integer({ min: 1, max: 1_000_000, unit: "per second", doc });

export const privateSubnetsFromField = z.array(prefixField).max(LIMIT_ALLOW_MAX).default([]).meta({
  description:
    "Public resolvers whose private client subnets are believed. Those with private addresses always are.",
  "x-type": "list of prefixes",
});

export const rateLimitFields = deferStrictObject(() => ({
  largeAnswersPerSecond: integer({
    min: 0,
    max: 1_000_000,
    unit: "per second",
    doc: "Maximum answers of more than four times the query's size to one IPv4 /24 or IPv6 /48, in any `mode`; 0 for no limit. Further ones are truncated.",
  }).default(LARGE_ANSWERS_PER_SECOND),
  mode: mode("Limit identical answers to the same network. `dry-run` only counts them."),
  answersPerSecond: rate(
    "Maximum identical answers per second to one IPv4 address. Larger networks get a multiple of it.",
  ).default(50),
  answersAtOnce: integer({
    min: 1,
    max: 1_000_000,
    doc: "Burst of identical answers to one address; at most what `answersPerSecond` allows in 60 seconds.",
  }).default(125),
  slip: integer({
    min: 0,
    max: 255,
    doc: "Every nth answer over the limit is truncated, the others are dropped: 1 truncates all, 0 drops all.",
  }).default(1),
  streamMode: mode(
    "Limit the time that the TCP, TLS and HTTPS threads spend on one network. `dry-run` only counts.",
  ),
  streamMicrosPerSecond: integer({
    min: 1,
    max: 1_000_000,
    unit: "µs per second",
    doc: "Maximum processor time of the TCP, TLS and HTTPS threads for one IPv4 address, including TLS handshakes. Larger networks get a multiple of it.",
  }).default(5000),
  streamMicrosAtOnce: integer({
    min: 1,
    max: 60_000_000,
    unit: "µs",
    doc: "Burst of time for one address; at most what `streamMicrosPerSecond` allows in 60 seconds.",
  }).default(50_000),
  allow: z.array(prefixField).max(LIMIT_ALLOW_MAX).default([]).meta({
    description: "Networks that are exempt from the limits.",
    "x-type": "list of prefixes",
  }),
  requestMode: mode("Limit requests before they are answered. `dry-run` only counts them."),
  requestsPerAddress: rate(
    "Maximum requests per second from one IPv4 address or IPv6 /64.",
  ).default(5),
  requestsPerNetwork: rate("Maximum requests per second from one IPv4 /24 or IPv6 /48.").default(
    50,
  ),
  requestAction: oneOf(
    ["truncate", "refuse", "servfail"],
    "Answer to requests over the limit. Resolvers remember REFUSED and SERVFAIL for minutes (RFC 9520).",
  ).default("truncate"),
})).meta({
  description:
    "Rate limits for UDP clients without a valid cookie, and limits on the processor time of TCP, TLS and HTTPS clients.",
});

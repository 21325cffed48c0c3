// SPDX-License-Identifier: Apache-2.0
/**
 * Turns a sampled query into OpenTelemetry spans. One span lasts from receipt until the answer is
 * sent, and carries the question and the result. It has a child span for each stage.
 */
import { addressText } from "../../base/common/address.ts";
import { HEADER_SIZE } from "../../base/layout/limits.ts";
import { transports } from "../../base/layout/slab.ts";
import { RCODES, typeText } from "../../dns/protocol/iana.ts";
import { nameSize, nameToText } from "../../dns/protocol/names.ts";
import { createLog } from "../telemetry/log.ts";
import type { Labels } from "../telemetry/metrics.ts";
import type { OtlpSettings, Span } from "../telemetry/otlp.ts";
import { createOtlpSender } from "../telemetry/otlp-exporter.ts";
import { createSpanContext } from "../telemetry/tracer.ts";
import type { TimedSample } from "./timed-tap.ts";

const TRANSPORTS: ReadonlyMap<number, string> = new Map(
  Object.entries(transports).map(([name, number]) => [number, name.toLowerCase()]),
);

/** Returns a function that exports the spans of a sample over OTLP. */
export function createQuerySpanSender(settings: OtlpSettings): (sample: TimedSample) => void {
  const log = createLog({ thread: "spans", level: settings.logLevel ?? "info" });
  const { span } = createOtlpSender(settings, log);
  return (sample) => {
    for (const querySpan of buildQuerySpans(sample)) span(querySpan);
  };
}

/**
 * Returns the span of the whole query, then those of its stages. Each stage begins where the
 * previous one ended.
 */
export function buildQuerySpans(sample: TimedSample): readonly Span[] {
  const root = buildRootSpan(sample);
  const { beganAt, foundAt, pickedAt, sentAt, answer } = sample;
  const ends: readonly (readonly [string, number | null])[] = [
    ["receive", beganAt],
    ["look-up", foundAt],
    ["pick", pickedAt],
    ["send", answer === null ? null : sentAt],
  ];

  let startMs = sample.receivedAt;
  const stages = ends.flatMap(([name, endMs]): Span[] => {
    if (endMs === null) return [];
    const context = { ...createSpanContext(root), parentSpanId: root.spanId, isServer: false };
    const span = { ...context, name, startMs, endMs, attributes: {}, error: "" };
    startMs = endMs;
    return [span];
  });
  return [root, ...stages];
}

function buildRootSpan(sample: TimedSample): Span {
  const { answer, family, client, receivedAt, sentAt, transport } = sample;
  const rcode = answer === null ? "" : rcodeText(answer[3]! & 0xf);
  return {
    ...createSpanContext(null),
    parentSpanId: "",
    name: "query",
    isServer: true,
    startMs: receivedAt,
    endMs: sentAt,
    attributes: {
      ...describeQuestion(sample.query),
      ...(answer === null
        ? {}
        : { "dns.response_code": rcode, "dns.response.size": answer.length }),
      "network.transport": TRANSPORTS.get(transport) ?? "",
      "client.address": addressText(client.subarray(0, family === 4 ? 4 : 16)),
    },
    error: rcode === "SERVFAIL" ? rcode : "",
  };
}

/**
 * Returns the name and type of the question as attributes, or none if the question is incomplete.
 */
function describeQuestion(query: Uint8Array): Labels {
  const size = nameSize(query, HEADER_SIZE, query.length);
  const end = HEADER_SIZE + size;
  if (size <= 0 || end + 4 > query.length) return {};
  const type = (query[end]! << 8) | query[end + 1]!;
  return {
    "dns.question.name": nameToText(query, HEADER_SIZE),
    "dns.question.type": typeText(type),
  };
}

function rcodeText(rcode: number): string {
  return RCODES.find(({ number }) => number === rcode)?.mnemonic ?? String(rcode);
}

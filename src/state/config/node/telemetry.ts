// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes the options for webhooks, dnstap and OpenTelemetry (OTLP), through which the server
 * pushes data to monitoring systems.
 */
import { type Fault, fault } from "../../../base/common/faults.ts";
import type { PlaceOf } from "../../../steering/resource/place.ts";
import { parseListen } from "../listen.ts";
import type { NodeFields } from "../schema.ts";

/** Plain data: passes between threads. */
export interface WebhookConfig {
  readonly id: string;
  readonly url: string;
  /** Absolute path, or "" for no signature. */
  readonly secretFile: string;
  /** Absolute path, or "". */
  readonly ca: string;
  readonly kinds: readonly string[];
}

export interface DnstapConfig {
  /** Absolute path, or "" for a receiver at `host` and `port`. */
  readonly path: string;
  readonly host: string;
  readonly port: number;
  /** One in this many requests is sent. */
  readonly every: number;
}

/** Null without a receiver. */
export function decodeDnstap(
  { dnstap }: NodeFields,
  resolvePath: (path: string) => string,
  placeOf: PlaceOf,
  faults: Fault[],
): DnstapConfig | null {
  const { socket, address, sample: every } = dnstap;
  if (socket !== undefined && address !== undefined) {
    const detail = "give either socket or address, not both";
    faults.push(fault("CONFIG_KEYS_EXCLUSIVE", placeOf(["node", "dnstap"]), detail));
  }

  if (socket !== undefined) return { path: resolvePath(socket), host: "", port: 0, every };
  const parsed = address === undefined ? "" : parseListen(address);
  const [receiver] = typeof parsed === "string" ? [] : parsed;
  return receiver === undefined
    ? null
    : { path: "", host: receiver.address, port: receiver.port, every };
}

export interface OtlpConfig {
  readonly url: string;
  /** Absolute path, or "". */
  readonly tokenFile: string;
  readonly intervalMs: number;
  /** One in this many queries becomes a span; 0 for none. */
  readonly every: number;
}

/** Null without a collector. */
export function decodeOtlp(
  { otlp }: NodeFields,
  resolvePath: (path: string) => string,
): OtlpConfig | null {
  const { url, tokenFile, intervalSecs, sample: every } = otlp;
  if (url === undefined) return null;
  const intervalMs = intervalSecs * 1000;
  return {
    url,
    tokenFile: tokenFile === undefined ? "" : resolvePath(tokenFile),
    intervalMs,
    every,
  };
}

export function decodeWebhooks(
  { webhooks }: NodeFields,
  resolvePath: (path: string) => string,
): readonly WebhookConfig[] {
  const absolute = (path: string | undefined): string =>
    path === undefined ? "" : resolvePath(path);
  return Object.entries(webhooks).map(([id, { url, secretFile, ca, kinds }]) => ({
    id,
    url,
    kinds,
    secretFile: absolute(secretFile),
    ca: absolute(ca),
  }));
}

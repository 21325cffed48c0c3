// SPDX-License-Identifier: Apache-2.0
/**
 * Sends transitions (changes of state, such as an endpoint that goes down) to webhooks. A reload
 * adds and removes receivers, and those that stay keep their queue. Nothing waits for a receiver,
 * so a slow or missing one causes no delay.
 */

import { readWebhookSecret } from "../../reconciler/reload/keyring.ts";
import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import { createTlsContextCache } from "../../runtime/net/authorities.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { Family } from "../../runtime/telemetry/metrics.ts";
import type { Transition } from "../../runtime/telemetry/transitions.ts";
import { postWebhook } from "../../runtime/telemetry/webhook.ts";
import {
  createWebhookQueue,
  isWanted,
  type WebhookQueue,
} from "../../runtime/telemetry/webhook-queue.ts";
import type { WebhookConfig } from "../../state/config/node/telemetry.ts";
import { type Symptom, symptomsFromWarnings } from "../../state/documents/symptom.ts";

export interface Webhooks {
  configured(wanted: readonly WebhookConfig[]): void;
  onTransition(transition: Transition): void;
  metrics(): readonly Family[];
  symptoms(): readonly Symptom[];
  close(): void;
}

interface Receiver {
  config: WebhookConfig;
  readonly queue: WebhookQueue;
  /** Whether the last request failed. */
  hasFailed?: boolean;
}

/** Picks the fields that webhooks get, in their released order. A transition may have more. */
function pickSentFields({ sequence, at, kind, subject, from, to, reason }: Transition) {
  return { sequence, at, kind, subject, from, to, reason };
}

export const service = defineService("webhooks", ({ data, log }): Service => {
  const webhooks = createWebhooks(data.node.name, log);
  return { ...webhooks, configured: ({ node }) => webhooks.configured(node.webhooks ?? []) };
});

/**
 * `server` is the name of this node. `waitMs` gives the pause after a number of failed tries, in
 * place of the queue's default.
 */
export function createWebhooks(
  server: string,
  log: Pick<Log, "warn" | "error">,
  waitMs?: (tries: number) => number,
): Webhooks {
  const receivers = new Map<string, Receiver>();
  // Returns the TLS context that trusts a `ca` file, or a string with the reason why it cannot be
  // used.
  const findAuthorities = createTlsContextCache();
  // Keeps the ids of messages unique over restarts.
  const runId = Date.now().toString(36);

  // Sends one batch. Returns null on success, and otherwise the reason.
  const post = async (
    { url, secretFile, ca }: WebhookConfig,
    batch: readonly Transition[],
  ): Promise<string | null> => {
    const secret = secretFile === "" ? null : readWebhookSecret(secretFile);
    // A batch is not sent without its signature, because the receiver could not distinguish it from
    // a forged one.
    if (secret !== null && "error" in secret) return secret.error;

    const secureContext = url.startsWith("https:") ? findAuthorities(ca) : null;
    if (typeof secureContext === "string") return secureContext;

    const id = `${server}-${runId}-${batch[0]!.sequence}`;
    const body = JSON.stringify({ server, transitions: batch.map(pickSentFields) });
    return postWebhook({ url, id, body, secret, secureContext });
  };

  const open = (config: WebhookConfig): Receiver => {
    const { id } = config;
    const queue = createWebhookQueue({
      id,
      async post(batch) {
        const failure = await post(receiver.config, batch);
        receiver.hasFailed = failure !== null;
        return failure;
      },
      onFailure(reason, triesLeft) {
        if (triesLeft > 0) log.warn({ webhook: id, reason, triesLeft }, "a webhook failed");
        else
          log.error({ webhook: id, reason }, "a webhook failed too often: its events were dropped");
      },
      ...(waitMs && { waitMs }),
    });
    const receiver: Receiver = { config, queue };
    return receiver;
  };

  return {
    configured(wanted) {
      const ids = new Set(wanted.map(({ id }) => id));
      for (const [id, { queue }] of receivers) {
        if (ids.has(id)) continue;
        queue.close();
        receivers.delete(id);
      }

      for (const config of wanted) {
        const existing = receivers.get(config.id);
        if (existing === undefined) receivers.set(config.id, open(config));
        else reconfigure(existing, config);
      }
    },
    onTransition(transition) {
      for (const { config, queue } of receivers.values()) {
        if (isWanted(config.kinds, transition)) queue.push(transition);
      }
    },
    metrics: () => [...receivers.values()].flatMap(({ queue }) => queue.families()),
    symptoms: () => listWebhookSymptoms(receivers),
    close() {
      for (const { queue } of receivers.values()) queue.close();
    },
  };
}

function reconfigure(receiver: Receiver, config: WebhookConfig): void {
  // The failure is cleared, because without a queued event no request would show that the new URL
  // works.
  if (config.url !== receiver.config.url) receiver.hasFailed = false;
  receiver.config = config;
}

/** The symptom omits the reason, which may contain the URL, and so a secret. */
function listWebhookSymptoms(receivers: ReadonlyMap<string, Receiver>): readonly Symptom[] {
  const failing = [...receivers].filter(([, { hasFailed }]) => hasFailed);
  return symptomsFromWarnings(
    "webhooks",
    failing.map(([id]) => `webhook ${id} fails: the log has the reason`),
  );
}

// SPDX-License-Identifier: Apache-2.0
/**
 * Sends one request to a webhook, signed as Standard Webhooks defines it: HMAC-SHA256 of
 * `id.timestamp.body`. Libraries that check such signatures exist for most languages.
 */
import { createHmac } from "node:crypto";
import { type JsonPost, postJson } from "../net/post.ts";

export interface WebhookRequest extends Omit<JsonPost, "headers" | "body"> {
  /** The same for each retry. */
  readonly id: string;
  readonly body: string;
  /** Null for no signature. */
  readonly secret: Uint8Array | null;
}

/**
 * Resolves to null if the receiver accepts the request, or else to an error message. Never rejects.
 */
export function postWebhook({ id, secret, ...request }: WebhookRequest): Promise<string | null> {
  const timestamp = String(Math.floor(Date.now() / 1000));
  const body = Buffer.from(request.body);
  const headers: Record<string, string> = { "webhook-id": id, "webhook-timestamp": timestamp };
  if (secret !== null) {
    const signed = createHmac("sha256", secret).update(`${id}.${timestamp}.`).update(body);
    headers["webhook-signature"] = `v1,${signed.digest("base64")}`;
  }
  return postJson({ ...request, headers, body });
}

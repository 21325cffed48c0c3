// SPDX-License-Identifier: Apache-2.0
/**
 * Explains an answer that has CNAMEs, which one run of the kernel cannot do. The kernel keeps only
 * the last zone of a chain. And with a client subnet it stops before a steered name, for which the
 * resolver asks again (RFC 7871 §7.2.1).
 */
import { Type } from "../../dns/protocol/iana.ts";
import { isMessage, readMessage } from "../../dns/protocol/message.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import type {
  ExplainDocument,
  ExplainQuery,
  ExplainRefusal,
} from "../../state/documents/documents.ts";
import type { Explainer } from "./explainer.ts";

export function explainChain(
  explainer: Pick<Explainer, "explain">,
  query: ExplainQuery,
): ExplainDocument | ExplainRefusal {
  const first = explainer.explain(query);
  if ("error" in first) return first;
  const reply = readMessage(new Uint8Array(Buffer.from(first.replyBase64, "base64")));
  const answers = isMessage(reply) ? reply.answers : [];
  const cname = answers.findLast(({ type }) => type === Type.CNAME);
  if (cname === undefined || ["CNAME", "ANY"].includes(first.question.type)) return first;

  // A query for the CNAME itself does not leave the zone of the name.
  const origin = explainer.explain({ ...query, type: "CNAME" });
  const { zone, serial, synthesized } = "error" in origin ? first : origin;
  const chain = { ...first, zone, serial, synthesized };
  const mayHaveStoppedAtCname =
    first.steering === null && cname === answers.at(-1) && first.subnet !== "";
  if (!mayHaveStoppedAtCname) return chain;

  const target = nameToText(cname.rdata);
  const next = explainer.explain({ ...query, name: target });
  if ("error" in next) return chain;
  const { steering, hints, reflected } = next;
  // `hints` are steered values of ipv4hint and ipv6hint. A `reflected` answer shows the client's own address.
  const dependsOnClient = steering !== null || hints.length > 0 || reflected;
  if (!dependsOnClient) return chain;

  const note = `;; With a client subnet the reply ends here. The resolver asks the zone ${next.zone} for ${target}`;
  const replyText = `${first.replyText.trimEnd()}\n\n${note}\n${next.replyText}`;
  const bothReplies = { replyText, answers: [...(first.answers ?? []), ...(next.answers ?? [])] };
  return { ...chain, ...bothReplies, steering, hints, ...(reflected && { reflected }) };
}

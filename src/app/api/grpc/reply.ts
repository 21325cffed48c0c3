// SPDX-License-Identifier: Apache-2.0
/**
 * Sends the reply of a route as one gRPC message. A message cannot be streamed, so a reply that REST
 * streams is gathered, and refused if that needs more memory than there is.
 */
import { JSON_MEDIA, PROBLEM_MEDIA, type Reply } from "../../../runtime/http/problem.ts";
import { awaitRoom, type ReplyMemory } from "../../../runtime/http/reply-memory.ts";
import { createTurns } from "../../../runtime/http/turns.ts";
import { gatherChunk, STALL_MS } from "../pieces.ts";
import { replyToRefusal } from "../request-budget.ts";
import type { Call } from "./call.ts";
import type { ProtoMessage } from "./proto.ts";
import { encodeMessage } from "./protobuf.ts";

/** The copies of its size that are needed to finish and frame a message: of entries, or of text. */
const COPIES = { entries: 2, text: 5 } as const;

/** The library reports no progress, so a message gets the time that it takes at 100 kB/s. */
const OCTETS_PER_MS = 100;

const inTurn = createTurns();

export function sendReply(
  call: Call,
  output: ProtoMessage,
  reply: Reply,
  memory: ReplyMemory,
): void {
  if (reply.media === PROBLEM_MEDIA) {
    call.refuse(reply);
    return;
  }

  const write = (message: Buffer): void => {
    memory.hold(2 * message.length);
    const timer = setTimeout(call.disconnect, STALL_MS + message.length / OCTETS_PER_MS).unref();
    call.replies.once("close", () => clearTimeout(timer));
    call.begin(reply.headers?.["etag"]);
    // The library takes an argument of `end` for metadata.
    call.replies.write(message);
    call.replies.end();
  };
  if (call.replies.destroyed) return;
  if (reply.pieces === undefined) {
    write(encodeWhole(output, reply));
    return;
  }

  if (reply.holds !== undefined) memory.hold(reply.holds);
  gatherMessage(call, output, reply, memory)
    .then(
      (message) => call.replies.destroyed || write(message),
      (error) => call.refuse(replyToRefusal(error)),
    )
    .catch(call.fail);
}

/**
 * A reply without a document is text, and becomes the message Text. A list gets the cursor of its
 * next part.
 */
function encodeWhole(output: ProtoMessage, reply: Reply): Buffer {
  const { document = { text: reply.body } } = reply;
  const fields = Array.isArray(document) ? { items: document, next: reply.next } : document;
  return encodeMessage(output, fields as Readonly<Record<string, unknown>>);
}

async function gatherMessage(
  call: Call,
  output: ProtoMessage,
  { entries, pieces, media }: Reply,
  memory: ReplyMemory,
): Promise<Buffer> {
  if (entries !== undefined) {
    // A sequence of encoded messages is one message with the items of all.
    const encoded = Iterator.from(entries).map((entry) =>
      entry === null ? "" : encodeMessage(output, { items: [entry] }).toString("latin1"),
    );
    return gatherOctets(call, encoded, "latin1", COPIES.entries, memory);
  }

  const octets = await gatherOctets(call, Iterator.from(pieces!), "utf8", COPIES.text, memory);
  const text = octets.toString();
  const isDocument = media === JSON_MEDIA && !call.replies.destroyed;
  return encodeMessage(output, isDocument ? JSON.parse(text) : { text });
}

/** Ends early if the client has left. */
async function gatherOctets(
  call: Call,
  pieces: Iterator<string>,
  encoding: BufferEncoding,
  copies: number,
  memory: ReplyMemory,
): Promise<Buffer> {
  const first = await gatherChunk(pieces);
  const parts = [Buffer.from(first.text, encoding)];
  if (first.isLast) return parts[0]!;

  // Long messages take turns, so that each has all the room.
  return inTurn("message", async () => {
    let size = parts[0]!.length;
    await memory.reserve(memory.octets + 2 * size, "long message");
    while (!call.replies.destroyed) {
      const { text, isLast } = await gatherChunk(pieces);
      parts.push(Buffer.from(text, encoding));
      size += parts.at(-1)!.length;
      await awaitRoom(copies * size);
      if (isLast) return Buffer.concat(parts.splice(0));
    }
    return Buffer.alloc(0);
  });
}

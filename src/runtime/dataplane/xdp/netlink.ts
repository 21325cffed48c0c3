// SPDX-License-Identifier: Apache-2.0
/**
 * Encodes requests to the Linux kernel and decodes its replies, in the format of netlink(7).
 * Numbers are little-endian, as on all machines that have the addon.
 */
import { getSystemErrorName } from "node:util";

/** Sends a request to the Linux kernel. Returns the reply, or an errno. */
export type AskNetlink = (
  protocol: number,
  request: Uint8Array,
  sizeMax: number,
) => Buffer | number;

export type Attributes = ReadonlyMap<number, Buffer>;

export interface Message {
  /** The fixed structure in front of the attributes. */
  readonly head: Buffer;
  readonly attributes: Attributes;
}

export const NETLINK = { ROUTE: 0, XFRM: 6 } as const;

const HEADER_SIZE = 16;
const NLM_F_REQUEST = 1;
const NLM_F_DUMP = 0x300;
const NLMSG_ERROR = 2;
const NLMSG_DONE = 3;
const NLA_TYPE_MASK = 0x3fff;
/** Ends the reading of a full BGP table early. */
const REPLY_SIZE_MAX = 4 << 20;

export const align = (size: number): number => (size + 3) & ~3;

export function writeRequest(type: number, flags: number, body: Uint8Array): Buffer {
  const request = Buffer.concat([Buffer.alloc(HEADER_SIZE), body]);
  request.writeUInt32LE(request.length, 0);
  request.writeUInt16LE(type, 4);
  request.writeUInt16LE(NLM_F_REQUEST | flags, 6);
  return request;
}

/**
 * Lists the kernel objects that match `filter`, which has the layout of their `head`. Returns null
 * if there are too many.
 */
export function dumpNetlinkObjects(
  ask: AskNetlink,
  type: number,
  filter: Uint8Array,
  protocol: number = NETLINK.ROUTE,
): Message[] | null {
  const reply = ask(protocol, writeRequest(type, NLM_F_DUMP, filter), REPLY_SIZE_MAX);
  if (typeof reply === "number") {
    if (getSystemErrorName(-reply) === "E2BIG") return null;
    // A kernel may have been built without IPsec.
    if (getSystemErrorName(-reply) === "EPROTONOSUPPORT") return [];
    throw describeFailure(-reply);
  }

  const messages: Message[] = [];
  for (let offset = 0; offset < reply.length; offset += align(reply.readUInt32LE(offset))) {
    const body = reply.subarray(offset + HEADER_SIZE, offset + reply.readUInt32LE(offset));
    const kind = reply.readUInt16LE(offset + 4);
    if (kind === NLMSG_DONE || kind === NLMSG_ERROR) {
      const error = body.readInt32LE(0);
      // A kernel may have been built without rules.
      if (error === 0 || getSystemErrorName(error) === "ENOTSUP") return messages;
      throw describeFailure(error);
    }
    messages.push({ head: body, attributes: readAttributes(body.subarray(filter.length)) });
  }
  throw new Error("cannot read the routes: the reply of netlink is incomplete");
}

function describeFailure(error: number): Error {
  const code = getSystemErrorName(error);
  return new Error(`cannot read the routes (${code}); the server needs sockets of AF_NETLINK`);
}

export function readAttributes(bytes: Buffer = Buffer.alloc(0)): Attributes {
  const attributes = new Map<number, Buffer>();
  for (let offset = 0; offset < bytes.length; offset += align(bytes.readUInt16LE(offset))) {
    const type = bytes.readUInt16LE(offset + 2) & NLA_TYPE_MASK;
    attributes.set(type, bytes.subarray(offset + 4, offset + bytes.readUInt16LE(offset)));
  }
  return attributes;
}

export function readNumber(attributes: Attributes, type: number): number | undefined {
  return attributes.get(type)?.readUInt32LE(0);
}

export function readText(attributes: Attributes, type: number): string | undefined {
  return attributes.get(type)?.subarray(0, -1).toString();
}

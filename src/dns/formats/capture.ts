// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the clients of DNS queries in a packet capture, as tcpdump, dumpcap and Wireshark write it:
 * pcap or pcapng.
 *
 * The client is the EDNS Client Subnet of the query (RFC 7871), or else its source address. Queries
 * over TCP and IP fragments are skipped: they are few, and come from the same clients. Damaged
 * packets are skipped too, since the last packet of a capture is often incomplete.
 */

import {
  type OctetReader,
  PIECE_SIZE_MAX,
  readerOfOctets,
} from "../../base/system/octet-reader.ts";
import { EdnsOption } from "../protocol/iana.ts";
import { isMessage, type Question, readClientSubnet, readMessage } from "../protocol/message.ts";

/** The size of the link-layer header in octets, by link type (tcpdump.org/linktypes.html). */
const LINK_HEADERS: Readonly<Record<number, number>> = {
  0: 4, // BSD loopback
  1: 14, // Ethernet
  12: 0, // raw IP
  14: 0,
  101: 0,
  108: 4, // OpenBSD loopback
  113: 16, // Linux, tcpdump -i any
  228: 0, // raw IPv4
  229: 0, // raw IPv6
  276: 20, // Linux, tcpdump -i any since 2020
};
const ETHERNET = 1;
const VLAN_ETHERTYPES = [0x8100, 0x88a8, 0x9100];

/** The first word of a pcap file, with timestamps in microseconds or in nanoseconds. */
const PCAP_MAGICS = [0xa1b2c3d4, 0xa1b23c4d];
const PCAPNG_SECTION_HEADER = 0x0a0d0d0a;
const PCAPNG_BYTE_ORDER_MAGIC = 0x1a2b3c4d;
/** The IP protocol number. */
const UDP = 17;

export function isCapture(octets: Uint8Array): boolean {
  if (octets.length < 24) return false;
  const view = viewOf(octets);
  const [big, little] = [view.getUint32(0), view.getUint32(0, true)];
  return big === PCAPNG_SECTION_HEADER || PCAP_MAGICS.includes(big) || PCAP_MAGICS.includes(little);
}

export interface CapturedQuery {
  readonly question: Question;
  /** The client's address, or the first address of its subnet. */
  readonly client: Uint8Array;
  /** The prefix length of the subnet, or the length of the whole address. */
  readonly bits: number;
}

export function* readCapturedQueries(reader: OctetReader): Generator<CapturedQuery> {
  const isNg = viewOf(reader.peek(4)).getUint32(0) === PCAPNG_SECTION_HEADER;
  for (const { link, frame } of isNg ? readPcapngPackets(reader) : readPcapPackets(reader)) {
    const query = readQueryFromIp(stripLinkHeader(link, frame));
    if (query !== null) yield query;
  }
}

export function* readCapturedClients(octets: Uint8Array): Generator<Uint8Array> {
  for (const { client } of readCapturedQueries(readerOfOctets(octets))) yield client;
}

interface Packet {
  /** The link type, a key of `LINK_HEADERS`; -1 if the packet's interface is unknown. */
  readonly link: number;
  readonly frame: Uint8Array;
}

function viewOf({ buffer, byteOffset, byteLength }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, byteLength);
}

/** Reads pcap: a file header of 24 octets, then packets with a header of 16 octets each. */
function* readPcapPackets(reader: OctetReader): Generator<Packet> {
  const view = viewOf(reader.take(24));
  const isLittleEndian = PCAP_MAGICS.includes(view.getUint32(0, true));
  // Only the lower 16 bits hold the link type.
  const link = view.getUint32(20, isLittleEndian) & 0xffff;

  for (let head = reader.take(16); head.length === 16; head = reader.take(16)) {
    // The captured size of the packet. One above what the reader can take at once ends the capture.
    const size = viewOf(head).getUint32(8, isLittleEndian);
    if (size > PIECE_SIZE_MAX) return;
    yield { link, frame: reader.take(size) };
  }
}

/** pcapng: blocks with type and length; each section may have another byte order and other interfaces. */
function* readPcapngPackets(reader: OctetReader): Generator<Packet> {
  let isLittleEndian = true;
  // The link type of each interface of the current section, by interface number.
  let links: number[] = [];

  for (let start = reader.peek(12); start.length === 12; start = reader.peek(12)) {
    const head = viewOf(start);
    if (head.getUint32(0) === PCAPNG_SECTION_HEADER) {
      isLittleEndian = head.getUint32(8, true) === PCAPNG_BYTE_ORDER_MAGIC;
      links = [];
    }

    const [type, size] = [head.getUint32(0, isLittleEndian), head.getUint32(4, isLittleEndian)];
    if (size < 12 || size > PIECE_SIZE_MAX) return;
    const block = reader.take(size);
    if (block.length < size) return;

    const view = viewOf(block);
    // Block types: 1 describes an interface, 6 is an enhanced packet, 3 is a simple packet.
    if (type === 1) links.push(view.getUint16(8, isLittleEndian));
    if (type === 6 && size >= 32) {
      // An enhanced packet has its interface at offset 8, its captured size at 20 and its data at
      // 28.
      const link = links[view.getUint32(8, isLittleEndian)] ?? -1;
      yield { link, frame: block.subarray(28, 28 + view.getUint32(20, isLittleEndian)) };
    }
    // A simple packet belongs to the first interface.
    if (type === 3) yield { link: links[0] ?? -1, frame: block.subarray(12, size - 4) };
  }
}

/** The IP packet of a frame; empty for an unknown link type. */
function stripLinkHeader(link: number, frame: Uint8Array): Uint8Array {
  let header = LINK_HEADERS[link];
  if (header === undefined) return frame.subarray(0, 0);
  const typeAt = (offset: number): number => ((frame[offset] ?? 0) << 8) | (frame[offset + 1] ?? 0);
  // The last two octets of the header are the EtherType. Each VLAN tag adds four octets before it.
  if (link === ETHERNET) while (VLAN_ETHERTYPES.includes(typeAt(header - 2))) header += 4;
  return frame.subarray(header);
}

/**
 * Reads the query in an IPv4 or IPv6 packet. Returns null unless UDP, whose own header has 8
 * octets, follows the IP header directly.
 */
function readQueryFromIp(ip: Uint8Array): CapturedQuery | null {
  const version = (ip[0] ?? 0) >> 4;
  // IPv4 gives the size of its header in words of four octets. That of IPv6 is fixed.
  const header = version === 4 ? (ip[0]! & 15) * 4 : 40;
  const protocol = version === 4 ? ip[9] : version === 6 ? ip[6] : undefined;
  if (protocol !== UDP || ip.length < header + 8) return null;

  const source = version === 4 ? ip.subarray(12, 16) : ip.subarray(8, 24);
  return parseCapturedQuery(ip.subarray(header + 8), source);
}

/**
 * Parses a DNS query and finds its client. Returns null for any other message, such as a response
 * or an UPDATE.
 */
export function parseCapturedQuery(message: Uint8Array, source: Uint8Array): CapturedQuery | null {
  const query = readMessage(message);
  if (!isMessage(query) || query.qr || query.opcode !== 0 || query.questions.length !== 1)
    return null;

  const question = query.questions[0]!;
  const option = query.edns?.options.find(({ code }) => code === EdnsOption.ECS);
  const subnet = option === undefined ? null : readClientSubnet(option.data);
  // `source` is here the source prefix length of ECS. With 0 the client reveals no subnet.
  if (subnet !== null && subnet.source > 0)
    return { question, client: subnet.address, bits: subnet.source };
  return { question, client: new Uint8Array(source), bits: 8 * source.length };
}

// SPDX-License-Identifier: Apache-2.0
/** The client subnet that a message shows, for tests of ECS. */
import { EdnsOption } from "../../../src/dns/protocol/iana.ts";
import {
  type ClientSubnet,
  type Message,
  readClientSubnet,
} from "../../../src/dns/protocol/message.ts";

/** The client subnet of a message; null if it has none, or a malformed one. */
export function clientSubnetOf(message: Message): ClientSubnet | null {
  const option = message.edns?.options.find((o) => o.code === EdnsOption.ECS);
  return option === undefined ? null : readClientSubnet(option.data);
}

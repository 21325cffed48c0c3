// SPDX-License-Identifier: Apache-2.0
/** Names the follower that has passed something on, in the same words in all lists and logs. */

/** `token monitor via follower ams1`; the text alone if no follower took part. */
export function nameWithFollower(text: string, follower: string | undefined): string {
  return follower === undefined ? text : `${text} via follower ${follower}`;
}

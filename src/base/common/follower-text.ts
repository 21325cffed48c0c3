// SPDX-License-Identifier: Apache-2.0
/**
 * Adds to a text the follower (a server without a vote in its cluster) that has forwarded a
 * request, in the same words in all lists and logs.
 */

/**
 * Returns a text such as `token monitor via follower ams1`, or `text` alone if no follower took
 * part.
 */
export function nameWithFollower(text: string, follower: string | undefined): string {
  return follower === undefined ? text : `${text} via follower ${follower}`;
}

// SPDX-License-Identifier: Apache-2.0
//
// One datagram to a Unix socket, which Node has none of: what a service tells systemd.
#pragma once
#include <span>
#include <string_view>

namespace azimuth {

// `path` begins with @ for a name that is no file. Never waits. The receiver gets copies of
// `descriptors`, of which Linux allows 253. Gives 0 or an errno.
int send_notice(std::string_view path, std::string_view text, std::span<const int> descriptors);

// An empty file that is only in memory, and needs no folder. Its descriptor, or a negative errno.
int create_memory_file() noexcept;

}  // namespace azimuth

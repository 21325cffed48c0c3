// SPDX-License-Identifier: Apache-2.0
#include "src/addon/notice.hh"

#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <vector>

namespace azimuth {

int send_notice(std::string_view path, std::string_view text, std::span<const int> descriptors) {
  sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = {}};
  if (path.empty() || path.size() >= sizeof address.sun_path) return EINVAL;
  std::copy(path.begin(), path.end(), address.sun_path);
  if (path.front() == '@') address.sun_path[0] = '\0';

  iovec part = {const_cast<char*>(text.data()), text.size()};
  msghdr message = {};
  message.msg_name = &address;
  // The length excludes the final zero, which would become part of an abstract name.
  message.msg_namelen = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
  message.msg_iov = &part;
  message.msg_iovlen = 1;

  std::vector<char> rights(CMSG_SPACE(descriptors.size_bytes()));
  if (!descriptors.empty()) {
    message.msg_control = rights.data();
    message.msg_controllen = rights.size();
    auto* head = reinterpret_cast<cmsghdr*>(rights.data());
    head->cmsg_level = SOL_SOCKET;
    head->cmsg_type = SCM_RIGHTS;
    head->cmsg_len = CMSG_LEN(descriptors.size_bytes());
    std::memcpy(CMSG_DATA(head), descriptors.data(), descriptors.size_bytes());
  }

  const int descriptor = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (descriptor < 0) return errno;
  const int error = sendmsg(descriptor, &message, MSG_NOSIGNAL) < 0 ? errno : 0;
  close(descriptor);
  return error;
}

int create_memory_file() noexcept {
  const int descriptor = memfd_create("azimuth", MFD_CLOEXEC);
  return descriptor < 0 ? -errno : descriptor;
}

}  // namespace azimuth

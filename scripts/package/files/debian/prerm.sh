[ "$1" = remove ] || exit 0
# Homes, users and units stay, so that installing the package again resumes each node.
for service in $(services); do
  deb-systemd-invoke stop $(sockets_of "$service") "$service" || echo "$service did not stop" >&2
done

[ "$1" = configure ] || exit 0
for service in $(services); do
  if systemctl is-active --quiet "$service"; then
    # Replaces the daemon. The launcher and the app keep running. A seeder has neither, and restarts.
    action=reload
    if grep -qs '^ExecStart=.* seed --home' "/etc/systemd/system/$service"; then action=restart; fi
    deb-systemd-invoke "$action" "$service" || echo "$service still runs the previous version" >&2
  elif [ -z "$2" ] && systemctl is-enabled --quiet "$service"; then
    # Installed again after a removal. An upgrade leaves a stopped service stopped.
    deb-systemd-invoke start $(sockets_of "$service") "$service" || echo "$service did not start" >&2
  fi
done

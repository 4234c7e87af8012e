#!/bin/sh
# The entry point of the image. It runs a command of warren, such as `server`, or else a program, as that of RabbitMQ's image does.
warren=$(dirname "$(readlink -f "$0")")/warren
case $1 in
  '' | -* | help | version) ;;
  */* | rabbitmq*) exec "$@" ;;
  # `users` is both a command of warren and a program.
  *) if command -v "$1" >/dev/null && ! "$warren" help "$1" >/dev/null 2>&1; then exec "$@"; fi ;;
esac
exec "$warren" "$@"

#!/bin/sh
# Stands for apt-get and apk, which have no network. The image already has what the projects need from them.
echo "$0 $*: nothing to do"

"""Reduces the CPU time of the SAM CLI, the AWS CLI and ministack. Python imports this from PYTHONPATH at startup."""

import yaml

# Each deploy parses the templates many times, and PyYAML's default parser is pure Python.
if yaml.__with_libyaml__:
    yaml.SafeLoader = yaml.CSafeLoader

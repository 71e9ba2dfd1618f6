"""Small models of protocols, whose states are all visited."""

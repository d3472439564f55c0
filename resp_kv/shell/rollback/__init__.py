"""How a member finds out that its folder has gone back in time, as after a boot from a snapshot."""
